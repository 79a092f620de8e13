#include "proxy/mongo/read/explain_answer.h"

#include <algorithm>

#include "proxy/mongo/protocol/errors.h"
#include "proxy/mongo/read/mongod_plan.h"

namespace terrane::mongo {
namespace {

struct StageWork {
  StageWork& Add(const v1::PlanStage& stage) {
    entries += stage.entries();
    documents += stage.documents();
    for (const v1::PlanStage& input : stage.inputs()) Add(input);
    return *this;
  }
  Builder Describe(int64_t returned) const {
    return Object("nReturned", Narrow(returned))
        .Append("totalKeysExamined", Narrow(entries))
        .Append("totalDocsExamined", Narrow(documents));
  }
  int64_t entries = 0;
  int64_t documents = 0;
};

Builder StageOf(const ExplainedRun& run, const v1::PlanStage& stage, bool with_work) {
  Builder out = Object("stage", stage.name());
  if (!stage.index().empty()) out.Append("indexName", stage.index()).Append("isMultiKey", stage.arrays());
  for (const v1::Index& index : run.indexes) {
    if (index.name() != stage.index() || index.variant() != v1::Index::NO_VARIANT) continue;
    out.Append("isUnique", index.unique())
        .Append("isSparse", index.sparse())
        .Append("isPartial", !index.filter().empty());
  }
  if (!stage.key().empty()) out.AppendDocument(stage.name() == "SORT" ? "sortPattern" : "keyPattern", stage.key());
  if (stage.name().ends_with("SCAN")) out.Append("direction", stage.backward() ? "backward" : "forward");
  Builder bounds;
  for (const v1::PlanStage::Bounds& field : stage.bounds()) {
    ArrayBuilder intervals;
    for (const std::string& interval : field.intervals()) intervals.Add(interval);
    bounds.Append(field.field(), intervals);
  }
  if (!stage.bounds().empty()) out.Append("indexBounds", bounds);
  if (with_work) {
    out.Append("nReturned", Narrow(stage.returned()));
    if (stage.name() == "DELETE") out.Append("nWouldDelete", Narrow(stage.returned()));
    if (stage.name() == "UPDATE") out.Append("nMatched", Narrow(stage.returned()));
    if (!stage.index().empty()) out.Append("keysExamined", Narrow(stage.entries()));
    if (stage.index().empty() && (stage.inputs().empty() || stage.name() == "FETCH"))
      out.Append("docsExamined", Narrow(stage.documents()));
  }
  if (stage.inputs_size() == 1) return out.Append("inputStage", StageOf(run, stage.inputs(0), with_work));
  ArrayBuilder inputs;
  for (const v1::PlanStage& input : stage.inputs()) inputs.Add(StageOf(run, input, with_work));
  if (inputs.size() > 0) out.Append("inputStages", inputs);
  return out;
}

Builder WithPlans(const ExplainedRun& run, Builder query, const v1::ShardPlans& plans) {
  ArrayBuilder rejected;
  for (const v1::PlanStage& plan : plans.rejected()) rejected.Add(StageOf(run, plan, false));
  return query.Append("winningPlan", StageOf(run, WinningPlanOf(plans), false)).Append("rejectedPlans", rejected);
}

Builder WorkOfPlan(const ExplainedRun& run, const v1::PlanStage& plan) {
  return StageWork().Add(plan).Describe(plan.returned()).Append("executionStages", StageOf(run, plan, true));
}

ArrayBuilder WorkOfTrials(const ExplainedRun& run, const v1::ShardPlans& plans) {
  ArrayBuilder trials;
  for (const v1::PlanStage& plan : plans.rejected()) trials.Add(WorkOfPlan(run, plan));
  return trials;
}

Builder TopStageOf(const v1::ExplainResponse& plans) {
  Builder top = Object("stage", plans.shards().empty()     ? "EOF"
                                : plans.shards_size() == 1 ? "SINGLE_SHARD"
                                                           : "SHARD_MERGE");
  ArrayBuilder stages;
  for (const std::string& name : plans.merge()) stages.Add(name);
  if (stages.size() > 0) top.Append("proxyStages", stages);
  return top;
}

Builder WithOutcome(const ExplainedRun& run, Builder stats) {
  stats.Append("executionSuccess", run.failure.ok());
  if (run.failure.ok()) return stats;
  Builder error;
  AppendError(run.failure, run.collection, /*inserted=*/"", &error);
  const std::string fields = error.Finish();
  return stats.Append("errorMessage", FindDirect(fields, "errmsg").value_or(ValueView()))
      .Append("errorCode", FindDirect(fields, "code").value_or(ValueView()));
}

}  // namespace

Builder QueryPlannerOf(const ExplainedRun& run) {
  const Builder query = Object("namespace", run.collection)
                            .AppendDocument("parsedQuery", run.filter.empty() ? kEmptyDocument : run.filter)
                            .Append("indexFilterSet", false)
                            .Append("queryHash", run.hash)
                            .Append("planCacheShapeHash", run.hash);
  if (!run.shows_shards) return WithPlans(run, query, PlansOfMongod(run));
  ArrayBuilder shards;
  for (const v1::ShardPlans& shard : run.plans.shards())
    shards.Add(WithPlans(run, Builder(query).Append("shardName", shard.shard()), shard));
  return Builder(query)
      .Append("mongosPlannerVersion", 1)
      .Append("winningPlan", TopStageOf(run.plans).Append("shards", shards))
      .Append("rejectedPlans", ArrayBuilder());
}

Builder ExecutionStatsOf(const ExplainedRun& run, bool with_rejected) {
  if (!run.shows_shards) {
    const v1::ShardPlans plans = PlansOfMongod(run);
    Builder stats = WithOutcome(run, StageWork().Add(plans.chosen(0)).Describe(run.plans.matches()));
    stats.Append("executionTimeMillis", Narrow(run.milliseconds));
    stats.Append("executionStages", StageOf(run, plans.chosen(0), true));
    if (with_rejected) stats.Append("allPlansExecution", WorkOfTrials(run, plans));
    return stats;
  }
  StageWork total;
  ArrayBuilder shards, trials;
  for (const v1::ShardPlans& shard : run.plans.shards()) {
    const v1::PlanStage winner = WinningPlanOf(shard);
    total.Add(winner);
    shards.Add(WithOutcome(run, WorkOfPlan(run, winner).Append("shardName", shard.shard())));
    trials.Add(Object("shardName", shard.shard()).Append("allPlans", WorkOfTrials(run, shard)));
  }
  Builder top = TopStageOf(run.plans).Append("nReturned", Narrow(run.plans.matches()));
  top.Append("executionTimeMillis", Narrow(run.milliseconds)).Append("shards", shards);
  Builder stats = WithOutcome(run, total.Describe(run.plans.matches()));
  stats.Append("executionTimeMillis", Narrow(run.milliseconds)).Append("executionStages", top);
  if (with_rejected) stats.Append("allPlansExecution", trials);
  return stats;
}

}  // namespace terrane::mongo
