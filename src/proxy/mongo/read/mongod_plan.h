// The plans of all shards as the plan of one server, for the poses without shards. Pure.
#pragma once

#include "proxy/mongo/read/explain_answer.h"

namespace terrane::mongo {

// Each copy and each page chooses for itself.
v1::PlanStage WinningPlanOf(const v1::ShardPlans& shard);

// With one chosen plan.
v1::ShardPlans PlansOfMongod(const ExplainedRun& run);

}  // namespace terrane::mongo
