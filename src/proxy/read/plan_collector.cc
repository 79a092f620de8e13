#include "proxy/read/plan_collector.h"

#include <algorithm>

namespace terrane::proxy {
namespace {

using PlanStages = google::protobuf::RepeatedPtrField<v1::PlanStage>;

bool HaveSameShape(const v1::PlanStage& a, const v1::PlanStage& b) {
  return a.name() == b.name() && a.index() == b.index() && a.backward() == b.backward() &&
         std::equal(a.inputs().begin(), a.inputs().end(), b.inputs().begin(), b.inputs().end(), HaveSameShape);
}

void AddWork(const v1::PlanStage& stage, v1::PlanStage* sum) {
  sum->set_entries(sum->entries() + stage.entries());
  sum->set_documents(sum->documents() + stage.documents());
  sum->set_returned(sum->returned() + stage.returned());
  for (int i = 0; i < stage.inputs_size(); ++i) AddWork(stage.inputs(i), sum->mutable_inputs(i));
}

void AddPlans(const PlanStages& plans, PlanStages* sums) {
  for (const v1::PlanStage& plan : plans) {
    const auto same =
        std::find_if(sums->begin(), sums->end(), [&](const auto& sum) { return HaveSameShape(plan, sum); });
    same == sums->end() ? sums->Add()->CopyFrom(plan) : AddWork(plan, &*same);
  }
}

}  // namespace

void PlanCollector::Add(const v1::ShardPlans& plans, bool declined) {
  if (plans.shard().empty()) return;  // an older shard
  MutexLock lock(mutex_);
  auto& shards = *all_.mutable_shards();
  const auto known =
      std::find_if(shards.begin(), shards.end(), [&](const auto& one) { return one.shard() == plans.shard(); });
  v1::ShardPlans& sum = known == shards.end() ? *shards.Add() : *known;
  sum.set_shard(plans.shard());
  AddPlans(plans.chosen(), declined ? sum.mutable_rejected() : sum.mutable_chosen());
  AddPlans(plans.rejected(), sum.mutable_rejected());
}

void PlanCollector::SetMergeStages(const std::vector<std::string>& names) {
  MutexLock lock(mutex_);
  all_.mutable_merge()->Assign(names.begin(), names.end());
}

v1::ExplainResponse PlanCollector::Take() {
  MutexLock lock(mutex_);
  std::sort(all_.mutable_shards()->pointer_begin(), all_.mutable_shards()->pointer_end(),
            [](const v1::ShardPlans* a, const v1::ShardPlans* b) { return a->shard() < b->shard(); });
  return std::move(all_);
}

}  // namespace terrane::proxy
