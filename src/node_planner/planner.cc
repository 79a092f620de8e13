#include "node_planner/planner.h"

#include <algorithm>
#include <numeric>
#include <tuple>

#include "common/plural.h"
#include "common/strings.h"
#include "node_planner/candidates.h"
#include "node_planner/leaders.h"
#include "node_planner/roster.h"
#include "node_planner/stops.h"

namespace terrane::node_planner {
namespace {

using Kind = Step::Kind;
using tools::Plural;

constexpr std::chrono::seconds kPatienceWithLearner(30);
constexpr int kMostShardsBeginning = 16;

std::vector<NodeIndex> NodesOf(const std::vector<const Member*>& members) {
  std::vector<NodeIndex> nodes(members.size());
  std::ranges::transform(members, nodes.begin(), &Member::node);
  return nodes;
}

class Planner {
 public:
  Planner(const Snapshot& snapshot, const Policy& policy)
      : snapshot_(snapshot), policy_(policy), candidates_(&snapshot) {
    rosters_.reserve(snapshot.groups.size());
    for (const Group& group : snapshot.groups) {
      rosters_.emplace_back(snapshot, policy, group);
      for (const Member& member : group.members) {
        if (member.node != kNoNode) has_role_[member.node] = true;
      }
    }
    const auto staying = static_cast<int>(std::ranges::count(snapshot.nodes, false, &Node::retiring));
    most_voters_ = std::max(1, staying - (staying + 1) % 2);
  }

  Plan Make() && {
    if (TooManyAreSilent()) return std::move(plan_);
    if (policy_.automatic) NoteCountdowns();
    for (const GroupIndex shard : ShardsByUrgency()) PlanShard(shard);
    PlanDrain();
    if (policy_.automatic) PlanNewShards();
    PlanMetadata();
    PlanLeaders(snapshot_, policy_, &plan_);
    for (NodeIndex index = 0; index < snapshot_.nodes.size(); ++index) {
      const Node& node = snapshot_.nodes[index];
      if (!node.retiring || has_role_[index]) continue;
      plan_.steps.push_back({.kind = Kind::kEndRetirement,
                             .node = index,
                             .text = NameOfNode(index) + " leaves the cluster, because it retires and has no role"});
    }
    return std::move(plan_);
  }

 private:
  std::string NameOfNode(NodeIndex node) const { return StrCat("node ", snapshot_.nodes[node].number); }
  std::string Why(GroupIndex index, const Member& member) const {
    return WhyItLeaves(snapshot_, snapshot_.groups[index], member);
  }
  // The voters that a group keeps. Fewer than its size only if the cluster has so few nodes.
  int Needed(const Roster& roster) const { return std::min(roster.size, most_voters_); }
  std::chrono::seconds Patience() const { return std::min(kPatienceWithLearner, policy_.replace_after); }

  // Returns true, for callers that say whether the group has its step.
  bool Do(Kind kind, GroupIndex group, std::string text, uint64_t replica = 0, NodeIndex node = kNoNode) {
    if (!snapshot_.groups[group].busy)
      plan_.steps.push_back({.kind = kind, .group = group, .node = node, .replica = replica, .text = std::move(text)});
    return true;
  }
  void Wait(GroupIndex index, std::string_view what) {
    plan_.waits.push_back(StrCat(NameOf(snapshot_.groups[index]), " ", what));
  }

  // The network may be split, and each repair would copy a whole shard for nothing.
  bool TooManyAreSilent() {
    int with_roles = 0;
    int silent = 0;
    for (NodeIndex index = 0; index < snapshot_.nodes.size(); ++index) {
      if (!has_role_[index]) continue;
      const Node& node = snapshot_.nodes[index];
      ++with_roles;
      silent += !node.answers && !node.retiring ? 1 : 0;
    }
    if (3 * silent <= with_roles) return false;
    plan_.paused = true;
    plan_.waits.push_back(
        StrCat("nothing is repaired while more than a third of the nodes with roles are silent: ", silent, " of ",
               with_roles, ". Start them, or retire those that are gone for good (terrane node retire)"));
    return true;
  }

  void NoteCountdowns() {
    for (NodeIndex index = 0; index < snapshot_.nodes.size(); ++index) {
      const Node& node = snapshot_.nodes[index];
      if (!has_role_[index] || node.answers || node.retiring) continue;
      const auto left =
          std::chrono::ceil<std::chrono::seconds>(policy_.replace_after - std::min(node.silent, snapshot_.since_pause));
      if (node.held) {
        plan_.countdowns.push_back(NameOfNode(index) + " is not replaced while it is under maintenance");
      } else if (left.count() > 0) {
        plan_.countdowns.push_back(StrCat(NameOfNode(index), " has another ", left.count(), " s to return"));
      }
    }
    for (GroupIndex index = 0; index < rosters_.size(); ++index) {
      const Roster& roster = rosters_[index];
      const Group& group = snapshot_.groups[index];
      const auto left = std::chrono::ceil<std::chrono::seconds>(policy_.replace_after - group.unchanged);
      if (roster.voters % 2 == 1 || roster.voters <= roster.size || !roster.leaving.empty() || left.count() <= 0)
        continue;
      plan_.countdowns.push_back(
          StrCat(NameOf(group), " keeps its ", roster.voters, " voters for another ", left.count(), " s"));
    }
  }

  // The first ones get the spares.
  std::vector<GroupIndex> ShardsByUrgency() const {
    std::vector<GroupIndex> shards(snapshot_.groups.size() - 1);
    std::iota(shards.begin(), shards.end(), 1);
    std::ranges::sort(shards, {}, [this](GroupIndex index) {
      const Roster& roster = rosters_[index];
      return std::tuple(!snapshot_.groups[index].has_chunks, -roster.lost, roster.leaving.empty(), roster.Lacks(),
                        index);
    });
    return shards;
  }

  // --- Steps that all groups have ---

  void PlanMixed(GroupIndex index) {
    for (const Member& member : snapshot_.groups[index].members) {
      if (member.node == kNoNode || !snapshot_.nodes[member.node].retiring) continue;
      Wait(index,
           StrCat("has members that are no nodes, so ", NameOfNode(member.node), " has to be replaced there by hand"));
    }
  }

  bool RemoveLeaving(GroupIndex index, bool has_candidate) {
    const Group& group = snapshot_.groups[index];
    const Roster& roster = rosters_[index];
    for (const Member* const member : roster.leaving) {
      const bool living = IsLiving(snapshot_, *member);
      const int others = roster.dependable_voters - (living && IsDependable(snapshot_, *member) ? 1 : 0);
      // Until another one can take its place, a member stays, and so shows that its group is damaged.
      const bool may_go = member->voter ? roster.voters > Needed(roster) && (!living || others >= Needed(roster))
                                        : has_candidate || static_cast<int>(roster.staying.size()) >= Needed(roster);
      // PlanLeaders moves the lead first, if a voter stays that can take it.
      const bool hands_on = member->leads && std::ranges::any_of(roster.staying, [&](const Member* other) {
                              return other->voter && IsDependable(snapshot_, *other);
                            });
      if (!may_go || hands_on) continue;
      return Do(Kind::kRemove, index,
                StrCat(NameOfNode(member->node), " leaves ", NameOf(group), ", because ", Why(index, *member)),
                member->replica);
    }
    for (const Member* const member : roster.staying) {
      const Node& node = snapshot_.nodes[member->node];
      if (member->voter || !has_candidate || node.held || node.restarting) continue;
      if (!policy_.automatic || SilenceOf(snapshot_, group, *member) < Patience()) continue;
      return Do(
          Kind::kRemove, index,
          StrCat(NameOfNode(member->node), " leaves ", NameOf(group), ", because it fell silent before it could vote"),
          member->replica);
    }
    return false;
  }

  // A paired learner would wait for its partner.
  bool PromoteLearner(GroupIndex index) {
    const Roster& roster = rosters_[index];
    const auto leaver = std::ranges::find(roster.leaving, true, &Member::voter);
    if (leaver == roster.leaving.end() || roster.voters > Needed(roster)) return false;
    for (const Member* const member : roster.staying) {
      if (member->voter || !IsDependable(snapshot_, *member)) continue;
      return Do(Kind::kPromote, index,
                StrCat(NameOfNode(member->node), " gets a vote in ", NameOf(snapshot_.groups[index]), ", because ",
                       Why(index, **leaver)),
                member->replica);
    }
    return false;
  }

  void AddMember(GroupIndex index, NodeIndex node) {
    const Roster& roster = rosters_[index];
    const auto leaver = std::ranges::find(roster.leaving, true, &Member::voter);
    const bool replaces = leaver != roster.leaving.end();
    if (roster.voters > roster.size || (replaces && roster.staying_learners > 0)) return;  // one replacement at a time
    const std::string why = replaces
                                ? Why(index, **leaver)
                                : StrCat("that has ", roster.staying.size(), " of ", Plural(roster.size, "replica"));
    Do(replaces || roster.voters % 2 == 0 ? Kind::kAdd : Kind::kAddPaired, index,
       StrCat(NameOfNode(node), " joins ", NameOf(snapshot_.groups[index]), ", because ", why),
       snapshot_.nodes[node].number, node);
  }

  bool IsCalm(GroupIndex index) const {
    const Roster& roster = rosters_[index];
    return policy_.automatic && roster.leaving.empty() && roster.staying_learners == 0 &&
           roster.dependable_voters == roster.voters && snapshot_.groups[index].unchanged >= policy_.replace_after;
  }

  // An even number arises when a silent node returns during its replacement. It survives no more failures than one less.
  bool RemoveSurplus(GroupIndex index) {
    const Roster& roster = rosters_[index];
    if (!IsCalm(index) || roster.voters % 2 == 1 || roster.voters < Needed(roster)) return false;
    const std::vector<NodeIndex> nodes = NodesOf(roster.staying);
    const Member* const member = std::ranges::max(roster.staying, {}, [&](const Member* one) {
      return std::tuple(candidates_.InDomainOf(one->node, nodes), snapshot_.nodes[one->node].unsteady, !one->leads,
                        one->replica);
    });
    return Do(Kind::kRemove, index,
              StrCat(NameOfNode(member->node), " leaves ", NameOf(snapshot_.groups[index]), ", because that has ",
                     roster.voters, " voters, an even number"),
              member->replica);
  }

  // The most members that the group has in one failure domain, if that is more than it needs to. Otherwise 0.
  int Crowding(GroupIndex index) const {
    const Roster& roster = rosters_[index];
    if (!IsCalm(index) || roster.voters != roster.size) return 0;
    const std::vector<NodeIndex> nodes = NodesOf(roster.staying);
    int most = 0;
    for (const NodeIndex node : nodes) most = std::max(most, candidates_.InDomainOf(node, nodes));
    return most > candidates_.ShareOfADomain(roster.size) ? most : 0;
  }

  // RemoveSurplus later takes a member from the crowded domain.
  bool Spread(GroupIndex index, NodeIndex node) {
    const int most = Crowding(index);
    if (node == kNoNode || snapshot_.nodes[node].unsteady) return false;
    if (candidates_.InDomainOf(node, NodesOf(rosters_[index].staying)) + 1 >= most) return false;
    plan_.chosen.insert(node);
    return Do(Kind::kAdd, index,
              StrCat(NameOfNode(node), " joins ", NameOf(snapshot_.groups[index]), ", because that has ", most,
                     " replicas in one failure domain"),
              snapshot_.nodes[node].number, node);
  }

  // --- The metadata service ---

  void PlanMetadata() {
    const Roster& roster = rosters_[kMetadata];
    if (!roster.of_nodes) return PlanMixed(kMetadata);
    if (!roster.HasMajority() || (!policy_.automatic && roster.leaving.empty())) return;
    const NodeIndex node = candidates_.BestForMetadata(NodesOf(roster.staying), plan_.chosen);
    if (RemoveLeaving(kMetadata, node != kNoNode) || PromoteLearner(kMetadata) || RemoveSurplus(kMetadata)) return;
    if (roster.Lacks() <= 0) {
      Spread(kMetadata, node);
    } else if (node != kNoNode) {
      plan_.chosen.insert(node);
      AddMember(kMetadata, node);
    } else if (!roster.leaving.empty() && roster.staying_learners == 0) {
      Wait(kMetadata, StrCat("needs another node, because ", Why(kMetadata, *roster.leaving.front())));
    }
  }

  // --- Shards ---

  void PlanShard(GroupIndex index) {
    const Group& shard = snapshot_.groups[index];
    const Roster& roster = rosters_[index];
    if (!roster.of_nodes) return PlanMixed(index);
    const bool empty = !shard.has_chunks && !shard.has_moves;
    if (!roster.HasMajority()) return PlanWithoutMajority(index, empty);
    if (shard.drain == Group::Drain::kAutomatic && roster.leaving.empty()) {
      Do(Kind::kCancelDrain, index, NameOf(shard) + " no longer drains, because none of its nodes leaves");
      return;
    }
    const bool retires =
        std::ranges::any_of(roster.leaving, [&](const Member* one) { return snapshot_.nodes[one->node].retiring; });
    if (empty && (shard.drain == Group::Drain::kAutomatic || (shard.drain == Group::Drain::kByOperator && retires))) {
      coming_spares_ += static_cast<int>(roster.staying.size());
      Do(Kind::kRemoveShard, index,
         StrCat(NameOf(shard), " is removed, because it has drained and ", Why(index, *roster.leaving.front()),
                ". Its other nodes become spares"));
      return;
    }
    if (shard.drain == Group::Drain::kByOperator && (roster.lost == 0 || !shard.has_chunks)) return;
    if (!policy_.automatic && roster.leaving.empty()) return;
    if (RemoveLeaving(index, candidates_.spares() > 0) || PromoteLearner(index) || RemoveSurplus(index)) return;
    if (roster.Lacks() > 0) return roster.leaving.empty() ? Complete(index) : Repair(index);
    if (Crowding(index) == 0) return;
    const NodeIndex spare = candidates_.BestSpare(NodesOf(roster.staying), &shard, roster.size, /*for_new_shard=*/true);
    if (Spread(index, spare)) candidates_.Take(spare);
  }

  void PlanWithoutMajority(GroupIndex index, bool empty) {
    const Group& shard = snapshot_.groups[index];
    const Roster& roster = rosters_[index];
    const auto gone = std::ranges::count_if(
        roster.leaving, [&](const Member* one) { return one->voter && !snapshot_.nodes[one->node].answers; });
    if (roster.voters - gone > roster.voters / 2 || !snapshot_.settled) {
      // It may be electing a leader, or has just begun. No new shard takes the spares that it needs.
      const std::vector<NodeIndex> spares =
          TakeSpares(NodesOf(roster.staying), &shard, roster.size, roster.Lacks(), empty);
      return plan_.chosen.insert(spares.begin(), spares.end());
    }
    if (empty && removals_ + 2 < snapshot_.groups.size()) {
      ++removals_;
      Do(Kind::kRemoveShard, index, NameOf(shard) + " is removed, because it has no chunks and no majority");
    } else {
      Wait(index, StrCat("has no majority, so it cannot be repaired. Start its nodes, or: terrane shard recover ",
                         shard.shard));
    }
  }

  // Takes up to `count` spares that fit beside these nodes and each other.
  std::vector<NodeIndex> TakeSpares(std::vector<NodeIndex> beside, const Group* group, int size, int count,
                                    bool for_new_shard) {
    std::vector<NodeIndex> taken;
    while (std::cmp_less(taken.size(), count) && candidates_.spares() > (for_new_shard ? policy_.spares : 0)) {
      const NodeIndex spare = candidates_.BestSpare(beside, group, size, for_new_shard);
      if (spare == kNoNode) break;
      candidates_.Take(spare);
      taken.push_back(spare);
      beside.push_back(spare);
    }
    return taken;
  }

  // For a shard that has never had all its members.
  void Complete(GroupIndex index) {
    const Group& shard = snapshot_.groups[index];
    const Roster& roster = rosters_[index];
    const bool is_new = !shard.has_chunks && snapshot_.groups.size() > 2;
    const std::vector<NodeIndex> spares =
        TakeSpares(NodesOf(roster.staying), &shard, roster.size, roster.Lacks(), is_new);
    plan_.chosen.insert(spares.begin(), spares.end());
    beginning_ += is_new && !spares.empty() ? 1 : 0;
    if (!spares.empty()) return AddMember(index, spares.front());
    if (!is_new || shard.has_moves || !lacks_spare_ || shard.unchanged < policy_.replace_after) return;
    lacks_spare_ = false;
    Do(Kind::kRemoveShard, index,
       NameOf(shard) + " is removed, because it is incomplete and empty, and a repair needs its nodes");
  }

  // Empty: it may drain, as far as the snapshot tells.
  std::string DrainObstacle(GroupIndex index) const {
    for (GroupIndex other = 1; other < snapshot_.groups.size(); ++other) {
      const Group& target = snapshot_.groups[other];
      if (other == index || !target.has_leader || target.drain != Group::Drain::kNone) continue;
      if (!rosters_[other].of_nodes || rosters_[other].HasMajority()) return snapshot_.groups[index].drain_obstacle;
    }
    return "there is no other shard for its chunks";
  }

  void Repair(GroupIndex index) {
    const Group& shard = snapshot_.groups[index];
    const Roster& roster = rosters_[index];
    const std::string why = Why(index, *roster.leaving.front());
    const std::vector<NodeIndex> spares =
        TakeSpares(NodesOf(roster.staying), &shard, roster.size, roster.Lacks(), false);
    const std::string obstacle = DrainObstacle(index);
    // Nodes that retire are in no hurry. If the shard has to drain in the end, a copy for a spare would be wasted.
    if (!spares.empty() && (roster.lost > 0 || std::cmp_equal(spares.size(), roster.Lacks()) || !obstacle.empty())) {
      plan_.chosen.insert(spares.begin(), spares.end());
      if (shard.drain != Group::Drain::kAutomatic) return AddMember(index, spares.front());
      Do(Kind::kCancelDrain, index,
         StrCat(NameOf(shard), " no longer drains, because ", NameOfNode(spares.front()), " is a spare"));
      return;
    }
    for (const NodeIndex spare : spares) candidates_.GiveBack(spare);
    if (shard.drain != Group::Drain::kNone) {
      if (shard.drain == Group::Drain::kAutomatic) coming_spares_ += static_cast<int>(roster.staying.size());
      return Wait(index, StrCat("drains, and ", why, " (terrane balancer status)"));
    }
    const auto copies = [&](const Member* one) { return !one->voter && IsLiving(snapshot_, *one); };
    if (std::ranges::any_of(roster.staying, copies) || !snapshot_.settled) return;
    if (!obstacle.empty()) {
      lacks_spare_ = lacks_spare_ || shard.has_chunks;
      return Wait(index, StrCat("needs a spare, because ", why, ". Start another node. It cannot drain: ", obstacle));
    }
    drain_wishes_.push_back(index);
  }

  // One at a time, because each needs room. The other nodes of a shard that drains can repair further ones.
  void PlanDrain() {
    for (const GroupIndex index : drain_wishes_) {
      const Roster& roster = rosters_[index];
      const std::string why = Why(index, *roster.leaving.front());
      if (roster.Lacks() <= coming_spares_) {
        coming_spares_ -= roster.Lacks();
        Wait(index, StrCat("waits for the nodes of a shard that drains, because ", why));
        continue;
      }
      Do(Kind::kDrain, index,
         StrCat(NameOf(snapshot_.groups[index]), " drains, because ", why, " and there are too few spares"));
      return;
    }
  }

  void PlanNewShards() {
    std::set<std::string> names = snapshot_.removed_shards;
    for (const Group& group : snapshot_.groups) names.insert(group.shard);
    for (NodeIndex index = 0; index < snapshot_.nodes.size(); ++index) {
      const Node& node = snapshot_.nodes[index];
      if (node.begins_shard.empty()) continue;
      names.insert(node.begins_shard);
      ++beginning_;
      if ((node.silent >= Patience() && !node.restarting) || node.retiring) {
        plan_.steps.push_back(
            {.kind = Kind::kCancelShard,
             .node = index,
             .text = StrCat(NameOfNode(index), " does not begin shard ", node.begins_shard, ", because it is gone")});
        continue;
      }
      const std::vector<NodeIndex> others = TakeSpares({index}, nullptr, policy_.copies, policy_.copies - 1, true);
      plan_.chosen.insert(others.begin(), others.end());
    }
    for (int number = 1; beginning_ < kMostShardsBeginning && candidates_.spares() >= policy_.copies + policy_.spares;
         ++beginning_) {
      const int spares = candidates_.spares();
      const std::vector<NodeIndex> nodes = TakeSpares({}, nullptr, policy_.copies, policy_.copies, true);
      if (std::cmp_less(nodes.size(), policy_.copies)) {
        const auto is_unsteady_spare = [](const Node& node) { return node.unsteady && !node.runs_shard; };
        plan_.waits.push_back(StrCat("a new shard needs ", Plural(policy_.copies, "spare"),
                                     std::ranges::any_of(snapshot_.nodes, is_unsteady_spare)
                                         ? " that have not been away lately"
                                         : " in different failure domains"));
        return;
      }
      while (names.contains(StrCat("s", number))) ++number;
      const std::string name = StrCat("s", number++);
      plan_.chosen.insert(nodes.begin(), nodes.end());
      plan_.steps.push_back(
          {.kind = Kind::kBeginShard,
           .node = nodes.front(),
           .shard = name,
           .text = StrCat(NameOfNode(nodes.front()), " begins shard ", name, ", because the cluster has ",
                          Plural(spares, "spare"), " and keeps ", policy_.spares)});
    }
  }

  const Snapshot& snapshot_;
  const Policy& policy_;
  Candidates candidates_;
  std::vector<Roster> rosters_;  // like the groups
  std::vector<bool> has_role_ = std::vector<bool>(snapshot_.nodes.size());
  int most_voters_ = 1;       // the greatest odd number that the staying nodes reach
  int coming_spares_ = 0;     // from shards that drain
  int beginning_ = 0;         // new shards that are getting their members
  size_t removals_ = 0;       // of shards without a majority
  bool lacks_spare_ = false;  // a shard with chunks does
  std::vector<GroupIndex> drain_wishes_;
  Plan plan_;
};

}  // namespace

Plan MakePlan(const Snapshot& snapshot, const Policy& policy) {
  return Planner(snapshot, policy).Make();
}

}  // namespace terrane::node_planner
