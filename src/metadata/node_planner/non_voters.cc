#include "metadata/node_planner/non_voters.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/plural.h"
#include "common/base/strings.h"
#include "metadata/node_planner/stops.h"

namespace terrane::node_planner {

NodeList NonVoters::TakeSpares(size_t region, NodeList beside, const Group* group, int count) {
  NodeList taken;
  // The spares that are kept back are for voters.
  while (std::cmp_less(taken.size(), count) &&
         (!regions_.all()[region].votes || candidates_.spares() > policy_.spares)) {
    const NodeIndex spare = candidates_.BestSpareIn(region, beside, group);
    if (spare == kNoNode) break;
    candidates_.Take(spare);
    taken.push_back(spare);
    beside.push_back(spare);
  }
  return taken;
}

const Regions::Region* NonVoters::TakeForNewShard(NodeList* taken) {
  for (size_t index = 0; index < regions_.all().size(); ++index) {
    const Regions::Region& region = regions_.all()[index];
    const NodeList spares = TakeSpares(index, {}, nullptr, region.non_voters);
    taken->insert(taken->end(), spares.begin(), spares.end());
    if (std::cmp_less(spares.size(), region.non_voters)) return &region;
  }
  return nullptr;
}

std::optional<Step> NonVoters::PlanRegion(GroupIndex index, const Roster& roster, size_t region) {
  const Group& shard = snapshot_.groups[index];
  const auto& [name, votes, wanted, domains, answering] = regions_.all()[region];
  std::vector<const Member*> staying, leaving;
  for (const Member* const member : roster.non_voters) {
    if (regions_.IndexOf(member->node) != region) continue;
    (Leaves(snapshot_, policy_, shard, *member) ? leaving : staying).push_back(member);
  }
  const auto remove = [&](const Member& member, const std::string& why) {
    return Step{
        .kind = Step::Kind::kRemove,
        .group = index,
        .replica = member.replica,
        .text = StrCat("node ", snapshot_.nodes[member.node].number, " leaves ", NameOf(shard), ", because ", why)};
  };
  const bool decides = policy_.automatic && regions_.obstacle().empty();
  const int lacking = decides ? wanted - static_cast<int>(staying.size()) : 0;
  const NodeList spares = TakeSpares(region, NodesOf(staying), &shard, lacking);
  plan_.chosen.insert(spares.begin(), spares.end());
  for (const Member* const member : leaving) {
    const auto catches_up = [&](const Member* one) { return IsLiving(snapshot_, *one) && !one->caught_up; };
    // A living one serves reads until its successor can. A silent one may return, which is cheaper than a new copy.
    const bool may_go = IsLiving(snapshot_, *member)
                            ? spares.empty() && std::ranges::none_of(staying, catches_up)
                            : snapshot_.nodes[member->node].retiring || lacking <= 0 || !spares.empty();
    if (may_go) return remove(*member, WhyItLeaves(snapshot_, shard, *member));
  }
  const std::string has = StrCat(staying.size(), " of ", tools::Plural(wanted, "non-voter"), " in ", name);
  if (lacking < 0) {
    const auto rank = [&](const Member* one) { return std::tuple(!IsDependable(snapshot_, *one), one->replica); };
    return remove(*std::ranges::max(staying, {}, rank), "that has " + has);
  }
  if (spares.empty()) {
    if (lacking > 0 && shard.has_chunks)
      plan_.waits.push_back(StrCat(NameOf(shard), " has ", has, ". Start another node there"));
    return std::nullopt;
  }
  const uint64_t number = snapshot_.nodes[spares.front()].number;
  return Step{.kind = Step::Kind::kAddNonVoter,
              .group = index,
              .node = spares.front(),
              .replica = number,
              .text = StrCat("node ", number, " joins ", NameOf(shard), ", because that has ", has)};
}

void NonVoters::PlanShard(GroupIndex index, const Roster& roster, bool may_step) {
  for (size_t region = 0; region < regions_.all().size(); ++region) {
    if (roster.non_voters.empty() && regions_.all()[region].non_voters == 0) continue;
    std::optional<Step> step = PlanRegion(index, roster, region);
    if (step && std::exchange(may_step, false)) plan_.steps.push_back(*std::move(step));
  }
}

}  // namespace terrane::node_planner
