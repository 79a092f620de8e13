// Decides what a rebuilt metadata service has, and what each shard keeps (docs/internals/disasters.md). Pure.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "terrane/v1/disasters.pb.h"

namespace terrane::metadata {

struct RebuildFacts {
  v1::MetadataState copy;                          // the newest one that a replica has kept
  std::map<std::string, v1::ShardSurvey> surveys;  // of all shards that are not dead, by name
  std::set<std::string> dead;
  std::set<std::string> answering;  // endpoints of replicas
  uint32_t epoch = 0;               // the new one
  int64_t now_ms = 0;
  uint64_t hybrid_time = 0;  // later than all that the shards have told
};

struct RebuildPlan {
  v1::MetadataState state;
  std::map<std::string, v1::SettleEpoch> settlements;  // one for each survey
  v1::RebuildMetadataResponse report;
};

// REQUIRES a survey.
RebuildPlan PlanRebuild(const RebuildFacts& facts);

}  // namespace terrane::metadata
