#include "metadata/health/node_problems.h"

#include <algorithm>
#include <optional>
#include <ranges>

#include "absl/strings/str_join.h"
#include "common/base/plural.h"
#include "common/base/strings.h"
#include "common/base/units.h"
#include "metadata/node_planner/stops.h"
#include "metadata/node_planner/survival.h"

namespace terrane::metadata {

NodeProblems::NodeProblems(NodeSurvey survey, int copies) : survey_(std::move(survey)), copies_(copies) {
  for (size_t i = 0; i < survey_.snapshot.groups.size(); ++i) groups_[survey_.snapshot.groups[i].shard] = i;
}

const node_planner::Member* NodeProblems::FindMember(const std::string& shard, uint64_t replica) const {
  const auto group = groups_.find(shard);
  if (group == groups_.end()) return nullptr;
  const std::vector<node_planner::Member>& members = survey_.snapshot.groups[group->second].members;
  const auto member = std::ranges::find(members, replica, &node_planner::Member::replica);
  return member == members.end() || member->node == node_planner::kNoNode ? nullptr : &*member;
}

void NodeProblems::NoteAlive(const std::string& shard, uint64_t replica) {
  if (const node_planner::Member* const member = FindMember(shard, replica))
    survey_.infos[member->node].set_answers(true);
}

// A silence counts from the election of this metadata leader, so a new leader gives up no node.
bool NodeProblems::MayBeGone(const v1::NodeInfo& info) const {
  constexpr std::chrono::milliseconds kLongerThanAStall(10'000);
  const std::chrono::milliseconds replace_after = survey_.policy.replace_after;
  return !info.answers() && info.silent_ms() >= std::min(kLongerThanAStall, replace_after / 2).count();
}

bool NodeProblems::TakeSilent(const std::string& shard, uint64_t replica) {
  const node_planner::Member* const member = FindMember(shard, replica);
  if (member == nullptr) return false;
  const v1::NodeRecord& record = survey_.records[member->node];
  const bool runs_it = shard.empty() ? record.metadata() : record.shard() == shard;
  // A living node starts again for a new role, as soon as its other group can spare it.
  if (runs_it || member->voter) missing_in_[member->node].insert(shard);
  return true;
}

bool NodeProblems::TakeLastMajority(const std::string& shard) {
  at_last_majority_.insert(shard);
  return std::ranges::any_of(missing_in_, [&](const auto& node) { return node.second.contains(shard); });
}

std::string NodeProblems::Remedy(const NodeIndexes& nodes, const Outlooks& outlooks) const {
  const auto infos =
      nodes | std::views::transform([this](auto index) -> const v1::NodeInfo& { return survey_.infos[index]; });
  const bool is_one = nodes.size() == 1;
  const std::string_view it = is_one ? "it" : "them";
  if (std::ranges::all_of(infos, &v1::NodeInfo::retiring))
    return StrCat(is_one ? "It retires" : "They retire", " (terrane node plan)");
  if (const int64_t hold_ms = std::ranges::min(infos | std::views::transform(&v1::NodeInfo::hold_left_ms)); hold_ms > 0)
    return StrCat(is_one ? "It is" : "They are", " under maintenance for another ",
                  FormatMillis(static_cast<double>(hold_ms)), ". Start ", it, " again");
  const auto is_theirs = [&nodes](const node_planner::Member& member) {
    return std::ranges::contains(nodes, member.node);
  };
  const auto is_alone = [&](const node_planner::Group& group) {
    return group.members.size() == 1 && is_theirs(group.members[0]);
  };
  if (std::ranges::any_of(survey_.snapshot.groups, is_alone))
    return is_one ? "That has no other replica, so start it again with its directory. If that is lost: terrane shard "
                    "restore"
                  : "A shard has no other replica, so start them again with their directories. If those are lost: "
                    "terrane shard restore";
  const auto has_no_leader = [&](const node_planner::Group& group) {
    return !group.has_leader && std::ranges::any_of(group.members, is_theirs);
  };
  if (std::ranges::any_of(survey_.snapshot.groups, has_no_leader))
    return StrCat("Start ", it, " again, because a shard without a majority cannot be repaired (terrane node plan)");
  if (!std::ranges::all_of(infos, [this](const v1::NodeInfo& info) { return MayBeGone(info); }))
    return StrCat(is_one ? "If it is" : "If they are", " not just slow, start ", it, " again (terrane node list)");

  std::string retire = "terrane node retire";
  for (const v1::NodeInfo& info : infos) StrAppend(&retire, " ", info.number());
  const std::string_view another =
      is_one ? "another node (terrane serve --join)" : "as many new nodes (terrane serve --join)";
  const std::string_view is_gone = is_one ? "If it is gone for good" : "If they are gone for good";
  const std::chrono::milliseconds silent(std::ranges::min(infos | std::views::transform(&v1::NodeInfo::silent_ms)));
  const int64_t left = std::chrono::ceil<std::chrono::seconds>(survey_.policy.replace_after - silent).count();
  const auto others =
      std::ranges::count_if(survey_.infos, [](const v1::NodeInfo& one) { return one.answers() && !one.retiring(); });
  const bool may_retire = others >= copies_ && outlooks.if_retired.Replaces(nodes);
  if (const std::string shard = outlooks.if_silent.DrainedShardOf(nodes); !shard.empty() && left > 0)
    return StrCat("Start ", it, " again, or start ", another, ". Otherwise the cluster drains shard ", shard, " in ",
                  left, " s");
  if (!may_retire) return StrCat("Start ", it, " again. ", is_gone, ", start ", another, ", then: ", retire);
  if (!survey_.policy.automatic || !outlooks.if_silent.Replaces(nodes))
    return StrCat("Start ", it, " again. ", is_gone, ": ", retire);
  if (left <= 0) return StrCat("The cluster replaces ", it, " (terrane node plan)");
  return StrCat("Start ", it, " again, or the cluster replaces ", it, " in ", left, " s. To do that now: ", retire);
}

std::map<std::string, NodeProblems::NodeIndexes> NodeProblems::SilentRegions() const {
  std::map<std::string, NodeIndexes> regions;
  for (node_planner::NodeIndex index = 0; index < survey_.infos.size(); ++index)
    regions[survey_.snapshot.nodes[index].region].push_back(index);
  const bool is_only_one = regions.size() == 1;
  std::erase_if(regions, [&](const auto& region) {
    const auto answers = [this](node_planner::NodeIndex index) { return survey_.infos[index].answers(); };
    const auto is_spare = [this](node_planner::NodeIndex index) { return survey_.infos[index].roles().empty(); };
    return is_only_one || region.first.empty() || std::ranges::any_of(region.second, answers) ||
           std::ranges::all_of(region.second, is_spare);
  });
  return regions;
}

std::string NodeProblems::DescribeRegion(const std::string& region, const NodeIndexes& nodes,
                                         const Outlooks& outlooks) const {
  if (nodes.size() == 1) return StrCat("the region ", region, " does not answer: ", Describe(nodes.front(), outlooks));
  int64_t silent_ms = INT64_MAX;
  std::set<std::string> groups;
  for (const node_planner::NodeIndex index : nodes) {
    silent_ms = std::min(silent_ms, survey_.infos[index].silent_ms());
    for (const v1::NodeInfo::Role& role : survey_.infos[index].roles()) groups.insert(role.shard());
  }
  const bool is_last =
      std::ranges::any_of(groups, [this](const std::string& one) { return at_last_majority_.contains(one); });
  std::vector<std::string> names;
  if (groups.erase("") > 0) names.push_back(node_planner::NameOf({}));
  if (!groups.empty()) names.push_back(tools::Plural(std::ssize(groups), "shard"));
  return StrCat("the region ", region, " does not answer: its ", nodes.size(), " nodes have been silent for ",
                silent_ms / 1000, " s. They are missing in ", absl::StrJoin(names, " and "),
                is_last ? ", where no further node may fail. " : ". ", Remedy(nodes, outlooks));
}

std::string NodeProblems::Describe(node_planner::NodeIndex index, const Outlooks& outlooks) const {
  const v1::NodeInfo& info = survey_.infos[index];
  const auto missing = missing_in_.find(index);
  std::vector<std::string> groups;
  bool is_last = false;
  for (const v1::NodeInfo::Role& role : info.roles()) {
    if (info.answers() && !missing->second.contains(role.shard())) continue;
    groups.push_back(node_planner::NameOf({.shard = role.shard()}));
    is_last = is_last || at_last_majority_.contains(role.shard());
  }
  return StrCat("node ", info.number(), " at ", info.address(),
                info.answers() ? " does not answer" : StrCat(" has been silent for ", info.silent_ms() / 1000, " s"),
                ". It is missing in ", absl::StrJoin(groups, " and "),
                is_last ? ", where no further node may fail. " : ". ", Remedy({index}, outlooks));
}

void NodeProblems::AddSurvival(v1::StatusResponse* response) const {
  using node_planner::Member;
  const std::optional<int> nodes = node_planner::SurvivedNodes(survey_.snapshot);
  if (!nodes) return;
  v1::Survival& survival = *response->mutable_survives();
  survival.set_nodes(*nodes);
  const auto regions = node_planner::SurvivedAmong(survey_.snapshot, [](const Member& one) { return one.region; });
  survival.mutable_regions()->Add(regions.survived.begin(), regions.survived.end());
  survival.mutable_needed_regions()->Add(regions.needed.begin(), regions.needed.end());
  const auto domains = node_planner::SurvivedAmong(survey_.snapshot, [this](const Member& one) -> std::string {
    if (one.node == node_planner::kNoNode || survey_.infos[one.node].failure_domain().empty()) return "";
    return StrCat(one.region, one.region.empty() ? "" : "/", survey_.infos[one.node].failure_domain());
  });
  survival.mutable_failure_domains()->Add(domains.survived.begin(), domains.survived.end());
  survival.mutable_needed_failure_domains()->Add(domains.needed.begin(), domains.needed.end());
}

void NodeProblems::AddTo(v1::StatusResponse* response) const {
  AddSurvival(response);
  response->set_automatic_nodes(survey_.policy.automatic);
  google::protobuf::RepeatedPtrField<std::string> problems;
  // A sound cluster needs no plans.
  auto outlooks = [this, made = std::optional<Outlooks>()]() mutable -> const Outlooks& {
    if (made) return *made;
    return made.emplace(node_planner::Outlook::IfTheyStaySilent(survey_.snapshot, survey_.policy),
                        node_planner::Outlook::IfTheyRetire(survey_.snapshot, survey_.policy));
  };
  const std::map<std::string, NodeIndexes> silent_regions = SilentRegions();
  for (const auto& [region, nodes] : silent_regions) problems.Add(DescribeRegion(region, nodes, outlooks()));
  for (node_planner::NodeIndex index = 0; index < survey_.infos.size(); ++index) {
    const v1::NodeInfo& info = *response->add_nodes() = survey_.infos[index];
    if (survey_.infos.size() > 1 && survey_.snapshot.nodes[index].could_found && !info.retiring()) {
      response->add_warnings(
          StrCat("node ", info.number(), " at ", info.address(),
                 " runs without --join, so it could found a second cluster if it lost its directory. ",
                 "Start it with --join and the addresses of all nodes"));
    }
    if (silent_regions.contains(survey_.snapshot.nodes[index].region)) continue;
    if (info.answers() && !missing_in_.contains(index)) {
      constexpr int64_t kLateHeartbeatsMs = 15'000;
      if (info.silent_ms() < kLateHeartbeatsMs) continue;
      problems.Add(StrCat("node ", info.number(), " at ", info.address(),
                          " runs, but its heartbeats have not arrived for ", info.silent_ms() / 1000,
                          " s. Check its load, its disk, and its network to the metadata leader"));
      continue;
    }
    if (!info.roles().empty()) {
      problems.Add(Describe(index, outlooks()));
    } else if (!info.retiring() && MayBeGone(info)) {
      response->add_warnings(StrCat("node ", info.number(), " at ", info.address(),
                                    " has no role, and has been silent for ", info.silent_ms() / 1000,
                                    " s. If it is gone for good: terrane node retire ", info.number()));
    }
  }
  problems.MergeFrom(response->problems());
  response->mutable_problems()->Swap(&problems);
}

}  // namespace terrane::metadata
