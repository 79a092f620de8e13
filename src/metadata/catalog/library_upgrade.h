// Rebuilds the indexes that have another ICU or Snowball than this process (docs/internals/index-builds.md).
//
// Each such index gets a variant. When all are built, one command lets them take over. Then the former ones are dropped. Each
// step follows from the stored state, so any leader can take the next one.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "net/rpc/channel.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::metadata {

class IndexBackend;
class Node;
class State;

// What is left to do.
struct LibraryPlan {
  std::vector<v1::MetadataCommand::ChangeVariants> changes;
  int64_t indexes = 0;  // as in UpgradeLibrariesResponse
  int64_t ready = 0;
  bool keeps_former = false;  // some are not dropped yet
  std::string waiting;        // for an index that is not ready
  uint32_t awaited = 0;       // the id of its collection
  absl::Status failure;       // of a variant, which `changes` drops
};

// Adds the work for one collection. Pure, apart from the libraries.
void PlanLibraries(const v1::Collection& collection, bool cancels, bool drops_former, LibraryPlan* plan);

// For the status: names an index that is not rebuilt yet. Empty: there is none.
std::string WarningOfOldLibraries(const State& state);

// Takes the next step. Blocks for a few seconds at most, so call it on a worker.
absl::StatusOr<v1::UpgradeLibrariesResponse> UpgradeLibraries(Node& node, const IndexBackend& backend,
                                                              rpc::ChannelPool* pool,
                                                              const v1::UpgradeLibrariesRequest& request,
                                                              MonotonicTime deadline);

}  // namespace terrane::metadata
