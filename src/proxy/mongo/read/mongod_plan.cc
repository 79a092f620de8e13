#include "proxy/mongo/read/mongod_plan.h"

#include <algorithm>

#include "common/base/strings.h"
#include "proxy/read/plan_collector.h"

namespace terrane::mongo {
namespace {

void PutUnderStage(const std::string& name, int64_t returned, v1::PlanStage* plan) {
  v1::PlanStage above;
  above.set_name(name);
  above.set_returned(returned);
  above.add_inputs()->Swap(plan);
  plan->Swap(&above);
}

// A search may read each value of an $in by a scan of its own. MongoDB shows one scan with all bounds.
void JoinScansOfOneIndex(v1::PlanStage* plan) {
  for (v1::PlanStage& input : *plan->mutable_inputs()) JoinScansOfOneIndex(&input);
  if (plan->name() != "SORT_MERGE" || plan->inputs().empty()) return;
  v1::PlanStage joined = plan->inputs(0);
  joined.clear_entries();
  for (const v1::PlanStage& scan : plan->inputs()) {
    if (scan.name() != "IXSCAN" || scan.index() != joined.index() || scan.key() != joined.key()) return;
    joined.set_entries(joined.entries() + scan.entries());
    for (int i = 0; i < std::min(scan.bounds_size(), joined.bounds_size()); ++i) {
      v1::PlanStage::Bounds& all = *joined.mutable_bounds(i);
      for (const std::string& interval : scan.bounds(i).intervals()) {
        if (std::ranges::count(all.intervals(), interval) == 0) all.add_intervals(interval);
      }
    }
  }
  joined.set_returned(plan->returned());
  plan->Swap(&joined);
}

// listIndexes shows the order of the documents as an index, and tools look for that in plans.
void ShowKeyAsIndex(v1::PlanStage* plan) {
  for (v1::PlanStage& input : *plan->mutable_inputs()) ShowKeyAsIndex(&input);
  if (plan->name() != "CLUSTERED_IXSCAN") return;
  const int64_t read = plan->documents(), returned = plan->returned();
  std::string name;
  for (const Field& field : Fields(plan->key())) {
    if (field.name != "_id") StrAppend(&name, name.empty() ? "" : "_", field.name, "_1");
  }
  plan->set_name("IXSCAN");
  plan->set_index(FirstField(plan->key()).name == "_id" ? "_id_" : name);
  plan->set_entries(std::max(read, returned));
  if (read == 0) return;  // the stage above it reads the documents
  plan->set_returned(read);
  plan->clear_documents();
  PutUnderStage("FETCH", returned, plan);
  plan->set_documents(read);
}

}  // namespace

v1::PlanStage WinningPlanOf(const v1::ShardPlans& shard) {
  if (shard.chosen_size() == 1) return shard.chosen(0);
  v1::PlanStage all;
  all.set_name(shard.chosen().empty() ? "EOF" : "OR");
  *all.mutable_inputs() = shard.chosen();
  for (const v1::PlanStage& one : shard.chosen()) all.set_returned(all.returned() + one.returned());
  return all;
}

v1::ShardPlans PlansOfMongod(const ExplainedRun& run) {
  proxy::PlanCollector collector;
  for (v1::ShardPlans shard : run.plans.shards()) {
    shard.set_shard("all");
    for (v1::PlanStage& chosen : *shard.mutable_chosen()) JoinScansOfOneIndex(&chosen);
    collector.Add(shard);
  }
  const v1::ExplainResponse sums = collector.Take();
  v1::ShardPlans plans = sums.shards().empty() ? v1::ShardPlans() : sums.shards(0);
  v1::PlanStage winner = WinningPlanOf(plans);
  if (!run.is_clustered) {
    ShowKeyAsIndex(&winner);
    for (v1::PlanStage& rejected : *plans.mutable_rejected()) ShowKeyAsIndex(&rejected);
  }
  if (winner.name() != "EOF" && winner.name() != "RECORD_STORE_FAST_COUNT") {
    for (const std::string& name : run.last_stages) {
      const bool is_covered = name == "PROJECTION_DEFAULT" && winner.name() == "IXSCAN";
      PutUnderStage(is_covered ? "PROJECTION_COVERED" : name, run.plans.matches(), &winner);
    }
  }
  plans.clear_chosen();
  plans.add_chosen()->Swap(&winner);
  return plans;
}

}  // namespace terrane::mongo
