#include "metadata/health/node_problems.h"

#include <algorithm>

#include "absl/strings/str_join.h"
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

std::string NodeProblems::Remedy(node_planner::NodeIndex index) const {
  const v1::NodeInfo& info = survey_.infos[index];
  if (info.retiring()) return "It retires (terrane node plan)";
  if (info.hold_left_ms() > 0)
    return StrCat("It is under maintenance for another ", FormatMillis(static_cast<double>(info.hold_left_ms())),
                  ". Start it again");
  const auto others = std::ranges::count_if(survey_.infos, [&](const v1::NodeInfo& other) {
    return &other != &info && other.answers() && !other.retiring();
  });
  const std::string retire = StrCat("terrane node retire ", info.number());
  const auto is_alone = [index](const node_planner::Group& group) {
    return group.members.size() == 1 && group.members[0].node == index;
  };
  if (std::ranges::any_of(survey_.snapshot.groups, is_alone))
    return "That has no other replica, so start it again with its directory";
  const auto has_no_leader = [index](const node_planner::Group& group) {
    return !group.has_leader && std::ranges::count(group.members, index, &node_planner::Member::node) > 0;
  };
  if (std::ranges::any_of(survey_.snapshot.groups, has_no_leader))
    return "Start it again, because a shard without a majority cannot be repaired (terrane node plan)";
  if (!MayBeGone(info)) return "If it is not just slow, start it again (terrane node list)";
  if (others < copies_)
    return StrCat("Start it again. If it is gone for good, start another node (terrane serve --join), then: ", retire);
  if (!survey_.policy.automatic) return "Start it again. If it is gone for good: " + retire;
  const auto left = survey_.policy.replace_after - survey_.snapshot.nodes[index].silent;
  const auto has_roles = [](const v1::NodeInfo& one) {
    return !std::ranges::all_of(one.roles(), &v1::NodeInfo::Role::non_voter);
  };
  const auto silent = std::ranges::count_if(
      survey_.infos, [&](const v1::NodeInfo& one) { return has_roles(one) && !one.answers() && !one.retiring(); });
  const bool is_paused = 3 * silent > std::ranges::count_if(survey_.infos, has_roles);
  if (left.count() <= 0 || is_paused)
    return "Start it again, or see whether the cluster can replace it: terrane node plan";
  return StrCat("Start it again, or the cluster replaces it in ", (left.count() + 999) / 1000,
                " s. To do that now: ", retire);
}

std::string NodeProblems::Describe(node_planner::NodeIndex index) const {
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
                is_last ? ", where no further node may fail. " : ". ", Remedy(index));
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
  for (node_planner::NodeIndex index = 0; index < survey_.infos.size(); ++index) {
    const v1::NodeInfo& info = *response->add_nodes() = survey_.infos[index];
    if (survey_.infos.size() > 1 && survey_.snapshot.nodes[index].could_found && !info.retiring()) {
      response->add_warnings(
          StrCat("node ", info.number(), " at ", info.address(),
                 " runs without --join, so it could found a second cluster if it lost its directory. ",
                 "Start it with --join and the addresses of all nodes"));
    }
    if (info.answers() && !missing_in_.contains(index)) {
      constexpr int64_t kLateHeartbeatsMs = 15'000;
      if (info.silent_ms() < kLateHeartbeatsMs) continue;
      problems.Add(StrCat("node ", info.number(), " at ", info.address(),
                          " runs, but its heartbeats have not arrived for ", info.silent_ms() / 1000,
                          " s. Check its load, its disk, and its network to the metadata leader"));
      continue;
    }
    if (!info.roles().empty()) {
      problems.Add(Describe(index));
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
