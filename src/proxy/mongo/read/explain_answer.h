// Plans as MongoDB shows them, so that mongosh and Compass understand them. Pure.
#pragma once

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "proxy/mongo/bson.h"
#include "terrane/v1/documents.pb.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::mongo {

struct ExplainedRun {
  std::string collection;
  std::string filter;  // BSON
  v1::ExplainResponse plans;
  int64_t milliseconds = 0;
  std::string hash{};      // of the shape of the search
  absl::Status failure{};  // with which the command itself would end
  bool shows_shards = true;
  std::vector<v1::Index> indexes{};
  // For the form without shards:
  bool is_clustered = false;
  std::vector<std::string> last_stages{};  // what happens to the matches, such as LIMIT or DELETE
};

Builder QueryPlannerOf(const ExplainedRun& run);
Builder ExecutionStatsOf(const ExplainedRun& run, bool with_rejected);

}  // namespace terrane::mongo
