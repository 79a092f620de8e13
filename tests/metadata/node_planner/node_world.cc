#include "metadata/node_planner/node_world.h"

#include <algorithm>
#include <iostream>
#include <map>
#include <set>

#include "common/base/random.h"
#include "common/base/strings.h"
#include "metadata/node_planner/planner.h"
#include "metadata/node_planner/stops.h"

namespace terrane::node_planner {
namespace {

// Time is counted in ticks.
constexpr std::chrono::seconds kTick(5);
constexpr int kReplaceAfter = 12;
constexpr int kLearnerPatience = 6;
constexpr int kTicksWithFaults = 60;
constexpr int kLongestOutage = 3 * kReplaceAfter;
constexpr int kTicksToRest = 1000;  // and one for each node, because one spare may have to spread all shards in turn
constexpr int kNever = INT32_MAX;

struct Machine {
  Place domain = 0;
  Place host = 0;
  std::string region;
  int down_since = kNever;
  int down_until = 0;
  int unsteady_until = 0;
  int held_until = 0;
  int wants_restart_since = kNever;
  bool retiring = false;
  bool retired = false;
  bool restarting = false;
  bool in_metadata = false;
  bool is_non_voter = false;  // of `shard`
  std::string shard;          // of which it is a member
  bool runs_metadata = false;
  std::string runs_shard;
  std::string begins_shard;

  bool IsUp() const { return down_since == kNever; }
};

struct Replica {
  size_t machine = 0;
  bool voter = true;
  bool non_voter = false;
  bool paired = false;
  int copy_ticks = 0;  // that it still needs
};

struct Team {
  std::vector<Replica> replicas;
  size_t leader = 0;  // a machine
  int chunks = 0;
  bool pinned = false;
  bool drains = false;
  int changed = 0;
  int leads_since = 0;
};

class World {
 public:
  World(uint64_t seed, bool with_regions, bool trace) : random_(seed), trace_(trace) {
    const int most = random_.OneIn(100) ? 2000 : random_.OneIn(20) ? 200 : 16;
    policy_ = {.automatic = true,
               .replace_after = kReplaceAfter * kTick,
               .spares = static_cast<int>(random_.Below(3)),
               .copies = random_.OneIn(5) ? 5 : 3};
    domains_ = random_.OneIn(2) ? 0 : static_cast<Place>(random_.Between(2, 6));
    result_.nodes = static_cast<int>(random_.OneIn(4) ? most : random_.Between(policy_.copies, most));
    const size_t further = with_regions ? ChooseRegions() : 0;
    for (int n = 0; n < result_.nodes; ++n) AddMachine();
    const auto copies = static_cast<size_t>(policy_.copies);
    Found("", 0, copies);
    for (size_t first = 0;
         first + copies <= machines_.size() && (first == 0 || first + 6 < machines_.size() || random_.OneIn(2));
         first += copies)
      Found(StrCat("s", first / copies + 1), first, copies);
    for (size_t n = further; n > 0; --n) AddMachine();
  }

  WorldResult Run() && {
    int last_event = kTicksWithFaults + kLongestOutage;
    for (; result_.failure.empty() && now_ < last_event + 5 * kReplaceAfter; ++now_) {
      if (now_ < kTicksWithFaults) Disturb();
      if (now_ == kTicksWithFaults + kTicksToRest + result_.nodes) Fail("the planner does not come to rest");
      Advance();
      if (PlanAndAct()) last_event = std::max(last_event, now_);
    }
    if (result_.failure.empty()) CheckRest();
    return std::move(result_);
  }

 private:
  void Fail(const std::string& rule) {
    if (result_.failure.empty()) result_.failure = StrCat("tick ", now_, ": ", rule);
  }
  void Trace(const std::string& text) const {
    if (trace_) std::cout << now_ << " " << text << "\n";
  }

  // Returns how many spares the cluster gets beside its first shards.
  size_t ChooseRegions() {
    const bool wants_ten = random_.OneIn(4);
    regions_ = {"eu", "us", "ap", "sa", "af"};
    regions_.resize(wants_ten ? 4 : random_.OneIn(10) ? 2 : static_cast<size_t>(random_.Between(3, 5)));
    takes_turns_ = !random_.OneIn(3);
    if (wants_ten) {
      policy_.copies = 5;
      policy_.non_voters = {{"eu", 1}, {"us", 1}, {"ap", 1}, {"sa", 2}};
      result_.nodes = std::max(result_.nodes, policy_.copies);
    } else if (random_.OneIn(2)) {
      policy_.non_voters[regions_.back()] = static_cast<int>(random_.Between(1, 2));
    }
    if (regions_.size() > 3 && random_.OneIn(2)) policy_.voting_regions = {"eu", "us", "ap"};
    if (!random_.OneIn(4)) Shift();
    const auto nodes = static_cast<size_t>(result_.nodes);
    return policy_.non_voters.empty() ? random_.Below(nodes) : nodes + random_.Below(nodes + 8);
  }
  void Shift() {
    policy_.preferred_regions = regions_;
    std::ranges::shuffle(policy_.preferred_regions, random_);
    policy_.preferred_regions.resize(static_cast<size_t>(random_.Between(1, 2)));
    Trace("the region " + policy_.preferred_regions[0] + " is preferred");
  }

  void AddMachine() {
    const auto number = static_cast<Place>(machines_.size());
    Machine& machine = machines_.emplace_back(
        Machine{.domain = domains_ == 0 ? number : static_cast<Place>(random_.Below(domains_)), .host = number / 2});
    if (!regions_.empty()) machine.region = regions_[(takes_turns_ ? number : random_.Next()) % regions_.size()];
  }
  void Found(const std::string& name, size_t first, size_t count) {
    Team& team = teams_[name] = {.leader = first,
                                 .chunks = name.empty() ? 0 : static_cast<int>(random_.Between(1, 6)),
                                 .pinned = random_.OneIn(15)};
    for (size_t index = first; index < first + count; ++index) {
      team.replicas.push_back({.machine = index});
      SetMember(name, index, true);
      machines_[index].runs_metadata = machines_[index].in_metadata;
      machines_[index].runs_shard = machines_[index].shard;
    }
  }
  void SetMember(const std::string& group, size_t index, bool is) {
    if (group.empty()) {
      machines_[index].in_metadata = is;
    } else {
      machines_[index].shard = is ? group : "";
      machines_[index].is_non_voter = false;
    }
  }

  static int Voters(const Team& team) {
    return static_cast<int>(std::ranges::count(team.replicas, true, &Replica::voter));
  }
  int LivingVoters(const Team& team) const {
    return static_cast<int>(std::ranges::count_if(
        team.replicas, [&](const Replica& one) { return one.voter && machines_[one.machine].IsUp(); }));
  }
  bool HasMajority(const Team& team) const { return 2 * LivingVoters(team) > Voters(team); }
  int Silence(const Machine& machine) const { return machine.IsUp() ? 0 : now_ - machine.down_since; }
  bool Runs(const std::string& group, const Machine& machine) const {
    return group.empty() ? machine.runs_metadata : machine.runs_shard == group;
  }
  int Staying() const {
    return static_cast<int>(
        std::ranges::count_if(machines_, [](const Machine& one) { return !one.retiring && one.IsUp(); }));
  }

  // --- Regions ---

  int WantedNonVoters(const std::string& region) const {
    return policy_.non_voters.contains(region) ? policy_.non_voters.at(region) : 0;
  }
  // Those that may have voters, as docs/operations/regions.md says.
  std::set<std::string> VotingRegions() const {
    if (!policy_.voting_regions.empty()) return {policy_.voting_regions.begin(), policy_.voting_regions.end()};
    std::set<std::string> all, without_non_voters;
    for (const Machine& machine : machines_) {
      if (machine.retiring) continue;
      all.insert(machine.region);
      if (WantedNonVoters(machine.region) == 0) without_non_voters.insert(machine.region);
    }
    return without_non_voters.size() >= 3 ? without_non_voters : all;
  }
  int CountIn(const Team& team, const std::string& region, bool Replica::*kind) const {
    return static_cast<int>(std::ranges::count_if(team.replicas, [&](const Replica& one) {
      const Machine& machine = machines_[one.machine];
      return one.*kind && machine.region == region && machine.IsUp() && !machine.retiring;
    }));
  }
  bool IsSpare(const Machine& machine) const { return machine.IsUp() && !machine.retiring && machine.shard.empty(); }
  ptrdiff_t Preference(size_t index) const {
    return std::ranges::find(policy_.preferred_regions, machines_[index].region) - policy_.preferred_regions.begin();
  }
  bool IsDark(const std::string& region) const {
    return !region.empty() && std::ranges::none_of(machines_, [&](const Machine& one) {
      return one.region == region && one.IsUp() && !one.retiring;
    });
  }

  void DisturbRegions() {
    if (random_.OneIn(30)) Shift();
    if (!random_.OneIn(40)) return;
    const std::string region = regions_[random_.Below(regions_.size())];
    const int ticks = static_cast<int>(random_.Between(2, kLongestOutage));
    for (size_t index = 0; index < machines_.size(); ++index) {
      if (machines_[index].region == region) TakeDown(index, ticks);
    }
  }

  void AddNonVoter(const std::string& name, Team* team, const Step& step) {
    const size_t index = machine_of_[step.node];
    Machine& machine = machines_[index];
    if (name.empty() || !IsSpare(machine) || !machine.runs_shard.empty() || !machine.begins_shard.empty())
      Fail("a node that cannot take a role gets one: " + step.text);
    if (CountIn(*team, machine.region, &Replica::non_voter) >= WantedNonVoters(machine.region))
      Fail("a non-voter without need: " + step.text);
    team->replicas.push_back(
        {.machine = index, .voter = false, .non_voter = true, .copy_ticks = static_cast<int>(random_.Between(1, 8))});
    SetMember(name, index, true);
    machine.is_non_voter = true;
  }

  void CheckRegionsAtRest(const std::string& name, const Team& team, const std::set<std::string>& voting) {
    const auto fail = [&](const auto&... what) { Fail(StrCat("group \"", name, "\" rests ", what...)); };
    const auto can_join = [&](const Machine& one) {
      return name.empty() ? one.IsUp() && !one.retiring && !one.in_metadata : IsSpare(one);
    };
    const int share = (policy_.copies - 1) / 2;
    const bool has_room =
        voting.size() >= 3 && std::ranges::any_of(machines_, [&](const Machine& one) {
          return can_join(one) && voting.contains(one.region) && CountIn(team, one.region, &Replica::voter) < share;
        });
    const auto is_sound = [&](const Replica& one) {
      return one.non_voter || (machines_[one.machine].IsUp() && !machines_[one.machine].retiring);
    };
    const auto voting_spares = std::ranges::count_if(
        machines_, [&](const Machine& one) { return IsSpare(one) && voting.contains(one.region); });
    std::set<std::string> used;
    for (const std::string& region : regions_) {
      const int voters = CountIn(team, region, &Replica::voter),
                non_voters = CountIn(team, region, &Replica::non_voter);
      if (voters + non_voters > 0) used.insert(region);
      if (has_room && voters > (voting.contains(region) ? share : 0) && std::ranges::all_of(team.replicas, is_sound))
        fail("with ", voters, " voters in ", region);
      const int wanted = name.empty() ? 0 : WantedNonVoters(region);
      const bool has_spare =
          std::ranges::any_of(machines_, [&](const Machine& one) { return IsSpare(one) && one.region == region; }) &&
          (!voting.contains(region) || voting_spares > policy_.spares);
      if (non_voters > wanted || (non_voters < wanted && has_spare && !team.drains))
        fail("with ", non_voters, " non-voters in ", region);
    }
    for (const Replica& replica : team.replicas) {
      if (replica.voter && is_sound(replica) && Preference(replica.machine) < Preference(team.leader))
        fail("with its leader in ", machines_[team.leader].region);
    }
    if (std::ssize(team.replicas) == kMostCopies && used.size() == 4) result_.has_ten_copies = true;
  }

  // --- Faults and operators ---

  void TakeDown(size_t index, int ticks) {
    Machine& machine = machines_[index];
    Trace(StrCat("node ", index + 1, " is down for ", ticks));
    machine.down_since = std::min(machine.down_since, now_);
    machine.down_until = std::max(machine.down_until, ticks == kNever ? kNever : now_ + ticks);
  }
  void LoseDisk(size_t index) {
    for (auto& [name, team] : teams_) {
      const auto replica = std::ranges::find(team.replicas, index, &Replica::machine);
      if (replica == team.replicas.end() || LivingVoters(team) < Voters(team) || Voters(team) < 3) continue;
      Trace(StrCat("node ", index + 1, " loses its copy of ", name));
      *replica = {.machine = index,
                  .voter = false,
                  .non_voter = replica->non_voter,
                  .copy_ticks = static_cast<int>(random_.Between(1, 8))};
    }
  }
  void Disturb() {
    for (size_t n = random_.Below(machines_.size() / 100 + 2); n > 0; --n) {
      const size_t index = random_.Below(machines_.size());
      switch (random_.Below(24)) {
        case 0:
          TakeDown(index, kNever);
          break;
        case 1:
        case 2:
        case 3:
          TakeDown(index, static_cast<int>(random_.Between(1, random_.OneIn(2) ? 4 : 2 * kReplaceAfter)));
          break;
        case 4:
          LoseDisk(index);
          break;
        case 5:
          if (Staying() <= policy_.copies) break;
          Trace(StrCat("node ", index + 1, " retires"));
          machines_[index].retiring = true;
          break;
        case 6:
          machines_[index].held_until = now_ + 2 * kReplaceAfter;
          TakeDown(index, 2 * kReplaceAfter - 1);
          break;
        case 7:
        case 8:
          AddMachine();
          break;
        default:
          break;
      }
    }
    if (!regions_.empty()) DisturbRegions();
    if (!random_.OneIn(150)) return;
    const int ticks = static_cast<int>(random_.Between(2, kLongestOutage));
    for (size_t index = 0; index < machines_.size(); ++index) {
      if (random_.OneIn(2)) TakeDown(index, ticks);
    }
  }

  // --- What nodes and groups do by themselves ---

  void AdvanceMachine(size_t index) {
    Machine& machine = machines_[index];
    if (!machine.IsUp() && machine.down_until <= now_) {
      if (Silence(machine) >= kReplaceAfter) machine.unsteady_until = now_ + 3 * kReplaceAfter;
      machine.down_since = kNever;
    }
    if (std::exchange(machine.restarting, false)) {
      machine.runs_metadata = machine.in_metadata;
      machine.runs_shard = machine.shard;
      if (!machine.begins_shard.empty() && machine.IsUp()) {
        const std::string name = std::exchange(machine.begins_shard, "");
        if (teams_.contains(name) || removed_.contains(name)) Fail("the name of a shard is used twice");
        Found(name, index, 1);
        teams_[name].chunks = 0;
        teams_[name].changed = now_;
      }
    }
    const bool differs = machine.runs_metadata != machine.in_metadata || machine.runs_shard != machine.shard ||
                         !machine.begins_shard.empty();
    machine.wants_restart_since =
        differs && !machine.retiring && machine.IsUp() ? std::min(machine.wants_restart_since, now_) : kNever;
  }

  void AdvanceTeam(const std::string& name, Team* team) {
    if (!HasMajority(*team)) return;
    const auto can_lead = [&](const Replica& one) { return one.voter && machines_[one.machine].IsUp(); };
    const auto leader = std::ranges::find(team->replicas, team->leader, &Replica::machine);
    if (leader == team->replicas.end() || !can_lead(*leader)) {
      team->leader = std::ranges::find_if(team->replicas, can_lead)->machine;
      team->leads_since = now_;
    }
    std::vector<Replica*> ready;
    for (Replica& replica : team->replicas) {
      const Machine& machine = machines_[replica.machine];
      if (replica.voter || !machine.IsUp() || !Runs(name, machine)) continue;
      replica.copy_ticks = std::max(0, replica.copy_ticks - 1);
      if (replica.copy_ticks == 0 && !replica.non_voter) ready.push_back(&replica);
    }
    const auto pairs = std::ranges::count(ready, true, &Replica::paired);
    for (Replica* const replica : ready) {
      if (replica->paired && pairs < 2 && Voters(*team) % 2 == 1) continue;
      replica->voter = true;
      team->changed = now_;
    }
  }

  bool TakesChunks(const std::string& name, const Team& team) const {
    return !name.empty() && !team.drains && Voters(team) >= policy_.copies && HasMajority(team);
  }
  void MoveChunks() {
    std::vector<Team*> targets;
    for (auto& [name, team] : teams_) {
      if (TakesChunks(name, team)) targets.push_back(&team);
    }
    for (auto& [name, team] : teams_) {
      if (targets.empty() || team.chunks == 0 || !HasMajority(team) || (!team.drains && !random_.OneIn(10))) continue;
      --team.chunks;
      ++targets[random_.Below(targets.size())]->chunks;
    }
  }

  void Advance() {
    for (size_t index = 0; index < machines_.size(); ++index) AdvanceMachine(index);
    for (auto& [name, team] : teams_) AdvanceTeam(name, &team);
    MoveChunks();
  }

  // --- The planner ---

  Snapshot Survey() {
    Snapshot snapshot{.removed_shards = removed_, .since_pause = (now_ - paused_at_) * kTick};
    std::vector<NodeIndex> indexes(machines_.size(), kNoNode);
    machine_of_.clear();
    for (size_t index = 0; index < machines_.size(); ++index) {
      const Machine& machine = machines_[index];
      if (machine.retired) continue;
      indexes[index] = static_cast<NodeIndex>(machine_of_.size());
      machine_of_.push_back(index);
      Node& node = snapshot.nodes.emplace_back(Node{.number = index + 1,
                                                    .domain = machine.domain,
                                                    .host = machine.host,
                                                    .region = machine.region,
                                                    .answers = machine.IsUp(),
                                                    .silent = Silence(machine) * kTick,
                                                    .retiring = machine.retiring,
                                                    .held = now_ < machine.held_until,
                                                    .unsteady = now_ < machine.unsteady_until,
                                                    .runs_shard = !machine.runs_shard.empty(),
                                                    .runs_metadata = machine.runs_metadata,
                                                    .begins_shard = machine.begins_shard});
      if (machine.wants_restart_since != kNever) node.wants_restart = (now_ - machine.wants_restart_since) * kTick;
    }
    const auto targets =
        std::ranges::count_if(teams_, [&](const auto& one) { return TakesChunks(one.first, one.second); });
    for (const auto& [name, team] : teams_) {
      Group& group =
          snapshot.groups.emplace_back(Group{.shard = name,
                                             .has_leader = HasMajority(team),
                                             .unchanged = (now_ - team.changed) * kTick,
                                             .leader_rests = now_ - team.leads_since < 4,
                                             .has_chunks = team.chunks != 0,
                                             .drain = team.drains ? Group::Drain::kAutomatic : Group::Drain::kNone});
      if (team.chunks > 0 && !team.drains && (team.pinned || targets <= (TakesChunks(name, team) ? 1 : 0)))
        group.drain_obstacle = "no place";
      for (const Replica& replica : team.replicas) {
        const Machine& machine = machines_[replica.machine];
        group.members.push_back({.replica = replica.machine + 1,
                                 .node = indexes[replica.machine],
                                 .host = machine.host,
                                 .region = machine.region,
                                 .voter = replica.voter,
                                 .non_voter = replica.non_voter,
                                 .leads = group.has_leader && replica.machine == team.leader,
                                 .answers = group.has_leader && machine.IsUp() && Runs(name, machine),
                                 .caught_up = replica.copy_ticks == 0,
                                 .silent = std::min(Silence(machine), now_ - team.leads_since) * kTick});
      }
    }
    return snapshot;
  }

  bool TooManyAreSilent() const {
    const auto has_role = [](const Machine& one) {
      return one.in_metadata || (!one.shard.empty() && !one.is_non_voter);
    };
    return 3 * std::ranges::count_if(
                   machines_, [&](const Machine& one) { return has_role(one) && !one.IsUp() && !one.retiring; }) >
           std::ranges::count_if(machines_, has_role);
  }

  void Restart(size_t index) {
    machines_[index].restarting = true;
    if (now_ - machines_[index].wants_restart_since >= 3) return;
    for (const std::string& name : {std::string(), machines_[index].shard}) {
      const Team& team = teams_.at(name);
      const auto own = std::ranges::find(team.replicas, index, &Replica::machine);
      if (own == team.replicas.end() || !own->voter || Voters(team) < 3) continue;
      const auto runs = [&](const Replica& one) {
        return one.voter && machines_[one.machine].IsUp() && !machines_[one.machine].restarting;
      };
      if (2 * std::ranges::count_if(team.replicas, runs) <= Voters(team))
        Fail(StrCat("the restart of node ", index + 1, " costs a majority"));
    }
  }

  // Returns whether the planner has done anything.
  bool PlanAndAct() {
    if (!HasMajority(teams_.at(""))) return false;
    Snapshot snapshot = Survey();
    const std::vector<NodeIndex> restarts = ChooseRestarts(snapshot);
    for (const NodeIndex node : restarts) {
      Restart(machine_of_[node]);
      snapshot.nodes[node].restarting = true;
    }
    const Plan plan = MakePlan(snapshot, policy_);
    const auto repairs = [&](const Step& step) { return regions_.empty() || step.kind != Step::Kind::kMoveLeader; };
    if (std::ranges::any_of(plan.steps, repairs) && TooManyAreSilent())
      Fail("a step while more than a third of the nodes are silent");
    if (TooManyAreSilent()) paused_at_ = now_;
    std::set<GroupIndex> changed;
    for (const Step& step : plan.steps) {
      Trace(step.text);
      ++result_.steps;
      if (step.HasGroup() && !changed.insert(step.group).second) Fail("two steps for one group: " + step.text);
      if (result_.failure.empty())
        step.HasGroup() ? ChangeGroup(snapshot.groups[step.group].shard, step) : ChangeMachine(step);
    }
    for (const std::string& wait : plan.waits) Trace("waits: " + wait);
    return !plan.steps.empty() || !restarts.empty() ||
           std::ranges::any_of(teams_, [&](const auto& one) { return one.second.changed == now_; });
  }

  bool IsGivenUp(const Machine& machine) const {
    return machine.retiring ||
           (std::min(Silence(machine), now_ - paused_at_) >= kReplaceAfter && now_ >= machine.held_until);
  }

  void Add(const std::string& name, Team* team, const Step& step) {
    const size_t index = machine_of_[step.node];
    const Machine& machine = machines_[index];
    const bool is_free = name.empty()
                             ? !machine.in_metadata
                             : machine.shard.empty() && machine.runs_shard.empty() && machine.begins_shard.empty();
    if (!is_free || !machine.IsUp() || machine.retiring) Fail("a node that cannot take a role gets one: " + step.text);
    const auto stays = [&](const Replica& one) { return !one.non_voter && !IsGivenUp(machines_[one.machine]); };
    const bool spreads = (domains_ != 0 || !regions_.empty()) &&
                         LivingVoters(*team) == std::ranges::count(team->replicas, false, &Replica::non_voter);
    if (!regions_.empty() && !VotingRegions().contains(machine.region))
      Fail("a voter in a region that is not to vote: " + step.text);
    if (std::ranges::count_if(team->replicas, stays) >= policy_.copies && !spreads)
      Fail("a repair without need: " + step.text);
    team->replicas.push_back({.machine = index,
                              .voter = false,
                              .paired = step.kind == Step::Kind::kAddPaired,
                              .copy_ticks = static_cast<int>(random_.Between(1, 8))});
    SetMember(name, index, true);
  }

  void Remove(const std::string& name, Team* team, const Step& step) {
    const auto replica = std::ranges::find(team->replicas, step.replica - 1, &Replica::machine);
    const Machine& machine = machines_[replica->machine];
    const bool was_voter = replica->voter;
    if (replica->non_voter) {
      const auto stays = [&](const Replica& one) {
        return one.non_voter && machines_[one.machine].region == machine.region && !IsGivenUp(machines_[one.machine]);
      };
      if (!IsGivenUp(machine) && std::ranges::count_if(team->replicas, stays) <= WantedNonVoters(machine.region))
        Fail("a non-voter leaves without need: " + step.text);
    } else if (!IsGivenUp(machine) && (was_voter ? Voters(*team) % 2 == 1 : Silence(machine) < kLearnerPatience))
      Fail("a member leaves without need: " + step.text);
    SetMember(name, replica->machine, false);
    team->replicas.erase(replica);
    if (was_voter && machine.IsUp() && LivingVoters(*team) < policy_.copies)
      Fail("a living copy is given up too early: " + step.text);
    if (was_voter && Voters(*team) < policy_.copies && Staying() >= policy_.copies)
      Fail("a voter leaves before its successor votes: " + step.text);
  }

  void ChangeGroup(const std::string& name, const Step& step) {
    Team& team = teams_.at(name);
    if (step.kind == Step::Kind::kRemoveShard) {
      if (team.chunks > 0) Fail("chunks are lost: " + step.text);
      for (const Replica& replica : team.replicas) SetMember(name, replica.machine, false);
      removed_.insert(name);
      teams_.erase(name);
      return;
    }
    if (!HasMajority(team)) Fail("a step for a group without a majority: " + step.text);
    const auto replica = std::ranges::find(team.replicas, step.replica - 1, &Replica::machine);
    if (step.kind == Step::Kind::kAdd || step.kind == Step::Kind::kAddPaired) {
      Add(name, &team, step);
    } else if (step.kind == Step::Kind::kAddNonVoter) {
      AddNonVoter(name, &team, step);
    } else if (step.kind == Step::Kind::kRemove) {
      Remove(name, &team, step);
    } else if (step.kind == Step::Kind::kPromote) {
      if (replica->copy_ticks > 0) Fail("a learner votes without the data: " + step.text);
      replica->voter = true;
      if (std::exchange(replica->non_voter, false)) machines_[replica->machine].is_non_voter = false;
    } else if (step.kind == Step::Kind::kMoveLeader) {
      if (!replica->voter || !machines_[replica->machine].IsUp()) Fail("a replica that cannot lead: " + step.text);
      const Machine& old = machines_[team.leader];
      if (Preference(replica->machine) > Preference(team.leader) && !old.retiring && now_ >= old.held_until)
        Fail("a leader leaves the better region: " + step.text);
      team.leader = replica->machine;
      team.leads_since = now_;
    } else {
      team.drains = step.kind == Step::Kind::kDrain;
    }
    if (step.kind != Step::Kind::kMoveLeader) team.changed = now_;
    if (!HasMajority(team)) Fail("a step lowers the living voters below a majority: " + step.text);
  }

  void ChangeMachine(const Step& step) {
    Machine& machine = machines_[machine_of_[step.node]];
    if (step.kind == Step::Kind::kEndRetirement) {
      if (!machine.retiring || machine.in_metadata || !machine.shard.empty())
        Fail("a node with a role ends: " + step.text);
      machine.retired = true;
      machine.begins_shard.clear();
      return;
    }
    if (!step.shard.empty() && (!machine.shard.empty() || !machine.IsUp() || now_ < machine.unsteady_until))
      Fail("no steady spare: " + step.text);
    machine.begins_shard = step.shard;
  }

  void CheckRest() {
    if (!HasMajority(teams_.at("")) || TooManyAreSilent()) return;
    const std::set<std::string> voting = VotingRegions();
    const auto may_vote = [&](const Machine& one) {
      return one.IsUp() && !one.retiring && voting.contains(one.region);
    };
    const auto spares =
        std::ranges::count_if(machines_, [&](const Machine& one) { return may_vote(one) && IsSpare(one); });
    const auto targets =
        std::ranges::count_if(teams_, [&](const auto& one) { return TakesChunks(one.first, one.second); });
    for (const auto& [name, team] : teams_) {
      const auto is_good = [&](const Replica& one) {
        return one.voter && machines_[one.machine].IsUp() && !machines_[one.machine].retiring;
      };
      const auto good = std::ranges::count_if(team.replicas, is_good);
      if (!HasMajority(team) || (!name.empty() && team.chunks == 0)) continue;
      if (!regions_.empty()) CheckRegionsAtRest(name, team, voting);
      // With regions, a shard keeps a voter that retires rather than lose its spread, and waits for a dark region.
      const auto waits = [&](const Replica& one) {
        const Machine& machine = machines_[one.machine];
        return !regions_.empty() && one.voter && (machine.retiring || IsDark(machine.region));
      };
      const bool could_drain = std::ranges::none_of(team.replicas, waits) && !team.pinned &&
                               targets > (TakesChunks(name, team) ? 1 : 0) && Voters(team) >= policy_.copies;
      const bool could_mend =
          name.empty() ? std::ranges::count_if(machines_, may_vote) >= policy_.copies
                       : (spares > 0 && (regions_.empty() || LivingVoters(team) < policy_.copies)) || could_drain;
      if (good < policy_.copies && could_mend) Fail(StrCat("group \"", name, "\" rests with ", good, " copies"));
      if (good > policy_.copies) Fail(StrCat("group \"", name, "\" rests with ", good, " voters"));
    }
    if (domains_ == 0 && regions_.empty() && spares >= policy_.copies + policy_.spares)
      Fail(StrCat(spares, " spares rest without making a shard"));
  }

  Random random_;
  const bool trace_;
  Policy policy_;
  Place domains_ = 0;                 // 0: the nodes name none
  std::vector<std::string> regions_;  // empty: the nodes name none
  bool takes_turns_ = false;          // false: a new node is in any region
  int now_ = 0;
  int paused_at_ = -kReplaceAfter;
  std::vector<Machine> machines_;
  std::map<std::string, Team> teams_;  // by shard; "": the metadata service
  std::set<std::string> removed_;
  std::vector<size_t> machine_of_;  // each node of the last snapshot
  WorldResult result_;
};

}  // namespace

WorldResult RunWorld(uint64_t seed, bool with_regions, bool trace) {
  return World(seed, with_regions, trace).Run();
}

}  // namespace terrane::node_planner
