#include "metadata/placement/plan_report.h"

#include <algorithm>

#include "common/base/strings.h"
#include "metadata/balancer/explanation.h"

namespace terrane::metadata {
namespace {

constexpr int kStepsInAReport = 100;

void AddDrain(const Survey& survey, const v1::Drain& drain, v1::ShardBalance* balance) {
  balance->set_drain_bytes(std::max(drain.bytes(), balance->bytes()));
  const auto moved = static_cast<double>(balance->drain_bytes() - balance->bytes());
  const auto seconds = static_cast<double>(survey.wall.count() - drain.began_ms()) / 1000;
  // The first tiny chunks say nothing about the rate.
  if (moved > static_cast<double>(balance->bytes()) / 20 && seconds > 0)
    balance->set_drain_seconds_left(seconds * static_cast<double>(balance->bytes()) / moved);
}

void AddShards(const Survey& survey, const balancer::Plan& plan, v1::PlacementPlan* report) {
  std::map<std::string, int64_t> open_moves;
  std::map<std::string, std::string> waits;  // for the operator
  for (const v1::Migration& move : survey.open_moves) {
    ++open_moves[move.source()];
    ++open_moves[move.target()];
    if (move.reverses() != 0) {
      waits[move.source()] = waits[move.target()] =
          StrCat("move ", move.reverses(), " can still be taken back (terrane move finish ", move.reverses(), ")");
    } else if (move.paused()) {
      waits[move.source()] = waits[move.target()] =
          StrCat("move ", move.id(), " is paused (terrane move resume ", move.id(), ")");
    }
  }
  for (size_t i = 0; i < survey.snapshot.shards.size(); ++i) {
    const balancer::Shard& shard = survey.snapshot.shards[i];
    v1::ShardBalance& balance = *report->add_shards();
    balance.set_name(shard.name);
    balance.set_answers(shard.answers);
    balance.set_draining(shard.draining);
    balance.mutable_tags()->Add(shard.tags.begin(), shard.tags.end());
    balance.set_chunks(plan.now[i].chunks);
    balance.set_bytes(plan.now[i].bytes);
    balance.set_requests_per_second(plan.now[i].load);
    balance.set_bytes_after(plan.after[i].bytes);
    balance.set_requests_per_second_after(std::max(0.0, plan.after[i].load));
    balance.set_disk_bytes(shard.disk_bytes);
    balance.set_disk_used_bytes(shard.used_bytes);
    balance.set_open_moves(open_moves[shard.name]);
    if (i < survey.shards.size() && survey.shards[i].has_drain()) AddDrain(survey, survey.shards[i].drain(), &balance);
    if (shard.draining) balance.set_drain_waits(waits[shard.name]);
    if (shard.draining && !shard.answers) balance.set_drain_waits(shard.name + " does not answer");
    if (const v1::Drain drain = i < survey.shards.size() ? survey.shards[i].drain() : v1::Drain(); drain.job() != 0) {
      balance.set_drain_waits(StrCat("job ", drain.job(), " moves its chunks (terrane job show ", drain.job(), ")"));
    } else if (drain.paused()) {
      balance.set_drain_waits(StrCat("the drain is paused (terrane job resume drain:", shard.name, ")"));
    }
    if (!balance.drain_waits().empty()) balance.clear_drain_seconds_left();
  }
  for (const balancer::Obstacle& obstacle : plan.obstacles) {
    v1::ShardBalance& balance = *report->mutable_shards(static_cast<int>(survey.snapshot.chunks[obstacle.chunk].shard));
    if (!balance.draining() || !balance.drain_waits().empty()) continue;
    balance.set_drain_waits(
        StrCat(survey.NameOf(obstacle.chunk), " ", balancer::Describe(survey.snapshot, survey.policy, obstacle)));
  }
}

v1::PlannedStep ReportStep(const Survey& survey, const balancer::Step& step) {
  using Kind = balancer::Step::Kind;
  const balancer::Chunk& chunk = survey.snapshot.chunks[step.chunk];
  v1::PlannedStep shown;
  if (step.kind == Kind::kSplit) shown.set_kind(v1::PlannedStep::SPLIT);
  if (step.kind == Kind::kMerge) shown.set_kind(v1::PlannedStep::MERGE);
  if (step.kind == Kind::kSpread || step.kind == Kind::kRespread) shown.set_kind(v1::PlannedStep::SPREAD);
  if (step.kind == Kind::kUnspread) shown.set_kind(v1::PlannedStep::UNSPREAD);
  if (step.goal == balancer::Goal::kZone) shown.set_goal(v1::PlannedStep::ZONE);
  if (step.goal == balancer::Goal::kDrain) shown.set_goal(v1::PlannedStep::DRAIN);
  shown.set_collection(survey.collections[chunk.collection].name());
  *shown.mutable_range() = survey.RangeOf(step.chunk);
  shown.set_source(survey.snapshot.shards[chunk.shard].name);
  if (step.target != balancer::kNoShard && step.kind != Kind::kSplit)
    shown.set_target(survey.snapshot.shards[step.target].name);
  shown.set_bytes(chunk.bytes);
  shown.set_text(StrCat(survey.NameOf(step), " ", balancer::Describe(survey.snapshot, survey.policy, step)));
  for (std::string& cost : survey.CostsOf(step)) shown.add_costs(std::move(cost));
  return shown;
}

}  // namespace

v1::PlacementPlan ReportPlan(const Survey& survey, const balancer::Plan& plan, std::string_view collection) {
  using Kind = balancer::Step::Kind;
  v1::PlacementPlan report;
  report.set_balancer(survey.policy.Describe(survey.wall));
  AddShards(survey, plan, &report);
  report.set_running_moves(std::ranges::count_if(
      survey.snapshot.chunks, [](const balancer::Chunk& chunk) { return chunk.moving_to != balancer::kNoShard; }));
  for (const balancer::Step& step : plan.steps) {
    const balancer::Chunk& chunk = survey.snapshot.chunks[step.chunk];
    report.set_moves(report.moves() + (step.kind == Kind::kMove ? 1 : 0));
    report.set_move_bytes(report.move_bytes() + (step.kind == Kind::kMove ? chunk.bytes : 0));
    report.set_splits(report.splits() + (step.kind == Kind::kSplit ? 1 : 0));
    report.set_merges(report.merges() + (step.kind == Kind::kMerge ? 1 : 0));
    report.set_spreads(report.spreads() + (step.kind == Kind::kSpread || step.kind == Kind::kRespread ? 1 : 0));
    report.set_unspreads(report.unspreads() + (step.kind == Kind::kUnspread ? 1 : 0));
    const bool is_wanted = collection.empty() || survey.collections[chunk.collection].name() == collection;
    if (is_wanted && report.steps_size() < kStepsInAReport) *report.add_steps() = ReportStep(survey, step);
  }
  for (std::string& warning : survey.Warnings(plan)) report.add_warnings(std::move(warning));
  for (const balancer::Collection& each : survey.snapshot.collections) {
    if (each.waits) report.add_warnings(each.name + " has no steps until its unique indexes have become global");
  }
  if (!survey.snapshot.unsettled.empty()) report.add_warnings(survey.snapshot.unsettled);
  return report;
}

void ImagineShards(int count, Survey* survey) {
  std::vector<balancer::Shard>& shards = survey->snapshot.shards;
  const int64_t disk = shards.empty() ? 0 : shards.front().disk_bytes;
  for (int i = 1; i <= count; ++i)
    shards.push_back({.name = count == 1 ? "(new)" : StrCat("(new ", i, ")"), .disk_bytes = disk});
}

}  // namespace terrane::metadata
