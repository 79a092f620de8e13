// Plans as MongoDB's router shows them, so that mongosh and Compass understand them. Pure.
#pragma once

#include <string>

#include "mongo/bson.h"
#include "terrane/v1/documents.pb.h"

namespace terrane::mongo {

struct ExplainedRun {
  std::string collection;
  std::string filter;  // BSON
  v1::ExplainResponse plans;
  int64_t milliseconds = 0;
};

Builder QueryPlannerOf(const ExplainedRun& run);
Builder ExecutionStatsOf(const ExplainedRun& run, bool with_rejected);

}  // namespace terrane::mongo
