// Describes all long work of the cluster in one form.
#pragma once

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "terrane/v1/jobs.pb.h"

namespace terrane::migration {
class Coordinator;
}

namespace terrane::metadata {

class CollectionBackend;
class Node;
class Surveyor;

inline constexpr std::string_view kDrainJobPrefix = "drain:";
inline constexpr std::string_view kIndexJobPrefix = "index:";

struct JobSources {
  Node& node;
  const migration::Coordinator& coordinator;
  const CollectionBackend& backend;
  Surveyor& surveyor;
};

// Blocks. Call it on the leader.
absl::StatusOr<v1::ListJobsResponse> ListJobs(const JobSources& sources, const v1::ListJobsRequest& request,
                                              MonotonicTime deadline);

}  // namespace terrane::metadata
