#include "metadata/nodes/node_loop.h"

#include <algorithm>

#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "metadata/node.h"
#include "metadata/node_planner/stops.h"
#include "metadata/nodes/node_steps.h"
#include "metadata/placement/shard_frontend.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::milliseconds kBetweenNodeRounds(500);
constexpr int kPauseForEachNodePlan = 10;  // times as long as it took
constexpr std::chrono::seconds kLifeOfANodePlan(1);
constexpr std::chrono::seconds kPauseOfAGroup(2);  // after a failed step, or a new leader
constexpr std::chrono::seconds kLifeOfADrainCheck(5);
constexpr std::chrono::seconds kRestOfALeader(20);
constexpr int kMostBounces = 8;  // each doubles that rest

}  // namespace

void NodeLoop::Start() {
  loop_.Start([this] { Run(); });
}

void NodeLoop::BeginStop() {
  replicas_.Cancel();
  loop_.BeginStop();
}

void NodeLoop::Stop() {
  BeginStop();
  loop_.Stop();
}

void NodeLoop::Poke() {
  loop_.Poke();
}

std::vector<std::string> NodeLoop::Waits() const {
  MutexLock lock(mutex_);
  return waits_;
}

bool NodeLoop::MayGiveRole(const std::string& id, MonotonicTime since) const {
  MutexLock lock(mutex_);
  return planned_at_ <= since || chosen_.contains(id);
}

void NodeLoop::Run() {
  for (bool has_worked = true; loop_.Pause(has_worked ? std::chrono::milliseconds(0) : kBetweenNodeRounds);)
    has_worked = Round();
}

void NodeLoop::Remember(const NodeSurvey& survey, uint64_t configuration, node_planner::Group* group) {
  const MonotonicTime now = node_.clock()->Now();
  Memory& memory = groups_.try_emplace(group->shard, Memory{.changed = now, .leads_since = now}).first->second;
  if (std::exchange(memory.configuration, configuration) != configuration) memory.changed = now;
  const auto rest = [&] { return std::min(kRestOfALeader, survey.policy.replace_after) * (1 << memory.bounces); };
  const auto leader = std::ranges::find(group->members, true, &node_planner::Member::leads);
  if (leader != group->members.end() && leader->replica != memory.leader) {
    // A replica with a slow or full disk hands the lead on again and again.
    if (memory.leader == memory.chosen_leader && memory.leader != 0) {
      memory.bounces = now - memory.leads_since < rest() ? std::min(memory.bounces + 1, kMostBounces) : 0;
      memory.chosen_leader = 0;
    }
    memory.leader = leader->replica;
    memory.leads_since = now;
  }
  group->unchanged = std::chrono::duration_cast<std::chrono::milliseconds>(now - memory.changed);
  group->leader_rests = now - memory.leads_since < rest();
  group->leader_bounces = group->leader_rests && memory.bounces > 0;
  group->busy = group->busy || now < memory.busy_until;
}

NodeSurvey NodeLoop::Look() {
  const Term term = node_.log().Leader().term;
  NodeSurvey survey = SurveyNodes(node_);
  MutexLock lock(mutex_);
  if (std::exchange(term_, term) != term) groups_.clear();
  if (paused_at_)
    survey.snapshot.since_pause =
        std::chrono::duration_cast<std::chrono::milliseconds>(node_.clock()->Now() - *paused_at_);
  for (size_t index = 0; index < survey.configurations.size(); ++index)
    Remember(survey, survey.configurations[index], &survey.snapshot.groups[index]);
  return survey;
}

std::string NodeLoop::DrainObstacle(const std::string& shard) {
  const MonotonicTime now = node_.clock()->Now();
  if (MutexLock lock(mutex_); now - groups_[shard].drain_checked < kLifeOfADrainCheck)
    return groups_[shard].drain_obstacle;
  const std::string obstacle(MessageOf(CheckMayDrain(chunks_, shard, now + kLifeOfADrainCheck).status()));
  MutexLock lock(mutex_);
  groups_[shard].drain_checked = now;
  return groups_[shard].drain_obstacle = obstacle;
}

node_planner::Plan NodeLoop::MakePlan(NodeSurvey* survey) {
  while (true) {
    node_planner::Plan plan = node_planner::MakePlan(survey->snapshot, survey->policy);
    const auto drain = std::ranges::find(plan.steps, node_planner::Step::Kind::kDrain, &node_planner::Step::kind);
    if (drain == plan.steps.end()) return plan;
    node_planner::Group& shard = survey->snapshot.groups[drain->group];
    shard.drain_obstacle = DrainObstacle(shard.shard);
    if (shard.drain_obstacle.empty()) return plan;
  }
}

bool NodeLoop::Round() {
  const MonotonicTime began = node_.clock()->Now();
  if (!node_.CheckLevel(kNodesLevel).ok() || !node_.Barrier(began + kLifeOfANodePlan).ok()) return false;
  NodeSurvey survey = Look();
  const std::chrono::nanoseconds took = node_.clock()->Now() - began;
  for (const node_planner::NodeIndex index : node_planner::ChooseRestarts(survey.snapshot)) {
    node_.node_registry().AllowRestart(survey.records[index].id());
    survey.snapshot.nodes[index].restarting = true;
  }
  const node_planner::Plan plan = MakePlan(&survey);
  {
    MutexLock lock(mutex_);
    planned_at_ = began;
    if (plan.paused) paused_at_ = began;
    waits_ = survey.snapshot.settled ? plan.waits : std::vector<std::string>();
    chosen_.clear();
    for (const node_planner::NodeIndex index : plan.chosen) chosen_.insert(survey.records[index].id());
  }
  bool has_worked = false;
  const MonotonicTime outdated = node_.clock()->Now() + kLifeOfANodePlan;
  for (const node_planner::Step& step : plan.steps) {
    if (node_.clock()->Now() > outdated || !node_.CheckLeader().ok()) break;
    const absl::Status done = CarryOut(node_, replicas_, chunks_, survey, step);
    LogInfo("nodes", done.ok() ? "has carried out a step" : "could not carry out a step",
            {{"step", step.text}, {"status", done}});
    has_worked = has_worked || done.ok();
    if (loop_.stopping()) return false;
    MutexLock lock(mutex_);
    if (!step.HasGroup()) continue;
    Memory& memory = groups_[survey.snapshot.groups[step.group].shard];
    const bool moves_leader = step.kind == node_planner::Step::Kind::kMoveLeader;
    if (!done.ok() || moves_leader) memory.busy_until = node_.clock()->Now() + kPauseOfAGroup;
    if (moves_leader) memory.chosen_leader = step.replica;
  }
  loop_.Sleep(std::min<std::chrono::nanoseconds>(kPauseForEachNodePlan * took, kLifeOfANodePlan));
  return has_worked;
}

}  // namespace terrane::metadata
