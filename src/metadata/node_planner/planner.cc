#include "metadata/node_planner/planner.h"

#include <algorithm>
#include <numeric>
#include <tuple>

#include "common/base/plural.h"
#include "common/base/strings.h"
#include "metadata/node_planner/candidates.h"
#include "metadata/node_planner/leaders.h"
#include "metadata/node_planner/non_voters.h"
#include "metadata/node_planner/roster.h"
#include "metadata/node_planner/stops.h"

namespace terrane::node_planner {
namespace {

using Kind = Step::Kind;
using tools::Plural;

constexpr std::chrono::seconds kPatienceWithLearner(30);
constexpr int kMostShardsBeginning = 16;

class Planner {
 public:
  Planner(const Snapshot& snapshot, const Policy& policy) : snapshot_(snapshot), policy_(policy) {
    rosters_.reserve(snapshot.groups.size());
    for (const Group& group : snapshot.groups) {
      rosters_.emplace_back(snapshot, policy, group);
      for (const Member& member : group.members) {
        if (member.node == kNoNode) continue;
        has_role_[member.node] = true;
        if (!member.non_voter) is_to_vote_[member.node] = true;
      }
    }
    const auto staying = static_cast<int>(std::ranges::count(snapshot.nodes, false, &Node::retiring));
    most_voters_ = std::max(1, staying - (staying + 1) % 2);
  }

  Plan Make() && {
    if (TooManyAreSilent()) {
      PlanLeaders(snapshot_, policy_, &plan_);
      return std::move(plan_);
    }
    if (policy_.automatic) NoteCountdowns();
    if (policy_.automatic && !regions_.obstacle().empty()) plan_.waits.push_back(regions_.obstacle());
    const std::vector<GroupIndex> shards = ShardsByUrgency();
    for (const GroupIndex shard : shards) PlanShard(shard);
    PlanDrain();
    for (const GroupIndex shard : shards) PlanNonVoters(shard);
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
    has_step_[group] = true;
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
      if (!is_to_vote_[index]) continue;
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

  // A crowded region puts the whole group at risk, so that does not wait.
  bool IsCalm(GroupIndex index) const {
    const Roster& roster = rosters_[index];
    return policy_.automatic && roster.leaving.empty() && roster.staying_learners == 0 &&
           roster.dependable_voters == roster.voters &&
           (snapshot_.groups[index].unchanged >= policy_.replace_after ||
            regions_.InCrowdedRegion(NodesOf(roster.staying), roster.size) != kNoNode);
  }

  // An even number arises when a silent node returns during its replacement. It survives no more failures than one less.
  bool RemoveSurplus(GroupIndex index) {
    const Roster& roster = rosters_[index];
    if (roster.voters % 2 == 1 || roster.voters < Needed(roster) || !IsCalm(index)) return false;
    const NodeList nodes = NodesOf(roster.staying);
    const Member* const member = std::ranges::max(roster.staying, {}, [&](const Member* one) {
      return std::tuple(!regions_.Of(one->node).votes, regions_.RegionExcess(one->node, nodes, roster.size) > 0,
                        regions_.DomainExcess(one->node, nodes, roster.size), snapshot_.nodes[one->node].unsteady,
                        !one->leads, one->replica);
    });
    return Do(Kind::kRemove, index,
              StrCat(NameOfNode(member->node), " leaves ", NameOf(snapshot_.groups[index]), ", because that has ",
                     roster.voters, " voters, an even number"),
              member->replica);
  }

  // Why the group should exchange a voter, such as "has 2 voters in eu". Empty: it need not.
  std::string Crowding(GroupIndex index) const {
    const Roster& roster = rosters_[index];
    const NodeList nodes = NodesOf(roster.staying);
    if (const NodeIndex node = regions_.InCrowdedRegion(nodes, roster.size); node != kNoNode)
      return StrCat("has ", Plural(regions_.InRegionOf(node, nodes), "voter"), " in ", regions_.Of(node).name);
    if (const NodeIndex node = regions_.InCrowdedDomain(nodes, roster.size); node != kNoNode)
      return StrCat("has ", regions_.InDomainOf(node, nodes), " replicas in one failure domain");
    return "";
  }

  // RemoveSurplus later takes a member from the crowded place. `node` is the best one for that, or kNoNode.
  bool Spread(GroupIndex index, NodeIndex node) {
    const Roster& roster = rosters_[index];
    if (roster.voters != roster.size || !IsCalm(index)) return false;
    const NodeList nodes = NodesOf(roster.staying);
    if (node == kNoNode || snapshot_.nodes[node].unsteady || !regions_.Relieves(node, nodes, roster.size)) {
      if (regions_.InCrowdedRegion(nodes, roster.size) != kNoNode)
        Wait(index, Crowding(index) + ". It needs a spare in another region");
      return false;
    }
    plan_.chosen.insert(node);
    return Do(Kind::kAdd, index,
              StrCat(NameOfNode(node), " joins ", NameOf(snapshot_.groups[index]), ", because that ", Crowding(index)),
              snapshot_.nodes[node].number, node);
  }

  // --- The metadata service ---

  void PlanMetadata() {
    const Roster& roster = rosters_[kMetadata];
    if (!roster.of_nodes) return PlanMixed(kMetadata);
    if (!roster.HasMajority() || (!policy_.automatic && roster.leaving.empty())) return;
    const NodeIndex node = candidates_.BestForMetadata(NodesOf(roster.staying), roster.size, plan_.chosen);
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
    if (!policy_.automatic || Crowding(index).empty()) return;
    NodeList nodes = NodesOf(roster.staying);
    if (IsCalm(index)) {
      const NodeIndex spare = candidates_.BestSpare(nodes, &shard, roster.size, Fit::kRelief);
      if (!Spread(index, spare)) return;
      candidates_.Take(spare);
      nodes.push_back(spare);
    }
    // No new shard takes the spares that its next steps need.
    int in_their_places = 0;
    for (size_t i = 0; i < nodes.size(); ++i) {
      const NodeList before(nodes.begin(), nodes.begin() + static_cast<ptrdiff_t>(i));
      in_their_places += regions_.RegionExcess(nodes[i], before, roster.size) < 0 ? 1 : 0;
    }
    const NodeList later = TakeSpares(nodes, &shard, roster.size, roster.size - in_their_places, Fit::kRegion);
    plan_.chosen.insert(later.begin(), later.end());
  }

  void PlanNonVoters(GroupIndex index) {
    const Group& shard = snapshot_.groups[index];
    const Roster& roster = rosters_[index];
    if (!roster.of_nodes || shard.drain != Group::Drain::kNone) return;
    // Without a majority it would keep spares from others for good. A new shard has none before its first leader.
    if (!roster.HasMajority() && shard.has_chunks) return;
    // The voters come first, also for the network and the disks of their sources.
    const bool may_step = roster.HasMajority() && !shard.busy && !has_step_[index] && roster.staying_learners == 0;
    non_voters_.PlanShard(index, roster, may_step);
  }

  void PlanWithoutMajority(GroupIndex index, bool empty) {
    const Group& shard = snapshot_.groups[index];
    const Roster& roster = rosters_[index];
    const auto gone = std::ranges::count_if(
        roster.leaving, [&](const Member* one) { return one->voter && !snapshot_.nodes[one->node].answers; });
    if (roster.voters - gone > roster.voters / 2 || !snapshot_.settled) {
      // It may be electing a leader, or has just begun. No new shard takes the spares that it needs.
      const std::vector<NodeIndex> spares =
          TakeSpares(NodesOf(roster.staying), &shard, roster.size, roster.Lacks(), empty ? Fit::kNewShard : Fit::kAny);
      return plan_.chosen.insert(spares.begin(), spares.end());
    }
    if (empty && removals_ + 2 < snapshot_.groups.size()) {
      ++removals_;
      Do(Kind::kRemoveShard, index, NameOf(shard) + " is removed, because it has no chunks and no majority");
    } else {
      Wait(index, StrCat("has no majority, so it cannot be repaired. Start its nodes, or: terrane shard recover ",
                         shard.shard, ". If no replica is left: terrane shard restore ", shard.shard, " BACKUP"));
    }
  }

  // Takes up to `count` spares that fit beside these nodes and each other.
  std::vector<NodeIndex> TakeSpares(std::vector<NodeIndex> beside, const Group* group, int size, int count, Fit fit) {
    std::vector<NodeIndex> taken;
    while (std::cmp_less(taken.size(), count) && candidates_.spares() > (fit == Fit::kNewShard ? policy_.spares : 0)) {
      const NodeIndex spare = candidates_.BestSpare(beside, group, size, fit);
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
        TakeSpares(NodesOf(roster.staying), &shard, roster.size, roster.Lacks(), is_new ? Fit::kNewShard : Fit::kAny);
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

  // A non-voter has the data already. Returns false if there is none that fits better than the spare, which may be kNoNode.
  bool PromoteNonVoter(GroupIndex index, NodeIndex spare, Fit fit) {
    const Roster& roster = rosters_[index];
    const NodeList nodes = NodesOf(roster.staying);
    const auto has_room = [&](NodeIndex node) { return regions_.RegionExcess(node, nodes, roster.size) < 0; };
    if (roster.voters > roster.size || roster.staying_learners > 0 || (spare != kNoNode && has_room(spare)))
      return false;
    const Member* best = nullptr;
    for (const Member* const member : roster.non_voters) {
      if (!regions_.Of(member->node).votes || snapshot_.nodes[member->node].retiring) continue;
      if (!IsDependable(snapshot_, *member)) continue;
      if (has_room(member->node) || (best == nullptr && spare == kNoNode && fit == Fit::kAny)) best = member;
    }
    return best != nullptr && Do(Kind::kPromote, index,
                                 StrCat(NameOfNode(best->node), " gets a vote in ", NameOf(snapshot_.groups[index]),
                                        ", because ", Why(index, *roster.leaving.front())),
                                 best->replica);
  }

  void Repair(GroupIndex index) {
    const Group& shard = snapshot_.groups[index];
    const Roster& roster = rosters_[index];
    const std::string why = Why(index, *roster.leaving.front());
    // A node that retires must not cost the shard its spread over the regions.
    const Fit fit = roster.lost > 0 ? Fit::kAny : Fit::kRegion;
    if (!roster.non_voters.empty() && shard.drain == Group::Drain::kNone &&
        PromoteNonVoter(index, candidates_.BestSpare(NodesOf(roster.staying), &shard, roster.size, fit), fit))
      return;
    const NodeList spares = TakeSpares(NodesOf(roster.staying), &shard, roster.size, roster.Lacks(), fit);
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
    // All shards lack a replica then, and drains would only halve the cluster.
    if (const NodeIndex node = roster.leaving.front()->node; regions_.IsDark(node) && !snapshot_.nodes[node].retiring)
      return Wait(index, StrCat("waits for the region ", regions_.Of(node).name, " or for a spare, because ", why));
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
      NodeList others = TakeSpares({index}, nullptr, policy_.copies, policy_.copies - 1, Fit::kNewShard);
      non_voters_.TakeForNewShard(&others);
      plan_.chosen.insert(others.begin(), others.end());
    }
    for (int number = 1; beginning_ < kMostShardsBeginning && candidates_.spares() >= policy_.copies + policy_.spares;
         ++beginning_) {
      const int spares = candidates_.spares();
      NodeList non_voters;
      if (const Regions::Region* const region = non_voters_.TakeForNewShard(&non_voters)) {
        plan_.waits.push_back(
            StrCat("a new shard needs ", Plural(region->non_voters, "spare"), " for non-voters in ", region->name));
        return;
      }
      const NodeList nodes = TakeSpares({}, nullptr, policy_.copies, policy_.copies, Fit::kNewShard);
      if (std::cmp_less(nodes.size(), policy_.copies)) {
        const auto is_unsteady_spare = [](const Node& node) { return node.unsteady && !node.runs_shard; };
        plan_.waits.push_back(
            StrCat("a new shard needs ", Plural(policy_.copies, "spare"),
                   std::ranges::any_of(snapshot_.nodes, is_unsteady_spare) ? " that have not been away lately"
                   : regions_.all().size() > 1 ? " for voters in different regions and failure domains"
                                               : " in different failure domains"));
        return;
      }
      while (names.contains(StrCat("s", number))) ++number;
      const std::string name = StrCat("s", number++);
      plan_.chosen.insert(nodes.begin(), nodes.end());
      plan_.chosen.insert(non_voters.begin(), non_voters.end());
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
  Plan plan_;
  const Regions regions_{&snapshot_, policy_};
  Candidates candidates_{&snapshot_, &policy_, &regions_};
  NonVoters non_voters_{&snapshot_, &policy_, &regions_, &candidates_, &plan_};
  std::vector<Roster> rosters_;  // like the groups
  std::vector<bool> has_role_ = std::vector<bool>(snapshot_.nodes.size());
  std::vector<bool> is_to_vote_ = has_role_;  // it is a voter or a learner
  std::vector<bool> has_step_ = std::vector<bool>(snapshot_.groups.size());
  int most_voters_ = 1;       // the greatest odd number that the staying nodes reach
  int coming_spares_ = 0;     // from shards that drain
  int beginning_ = 0;         // new shards that are getting their members
  size_t removals_ = 0;       // of shards without a majority
  bool lacks_spare_ = false;  // a shard with chunks does
  std::vector<GroupIndex> drain_wishes_;
};

}  // namespace

Plan MakePlan(const Snapshot& snapshot, const Policy& policy) {
  return Planner(snapshot, policy).Make();
}

}  // namespace terrane::node_planner
