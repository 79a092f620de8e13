#include "cluster/health/survivors.h"

#include <algorithm>
#include <tuple>

#include "cluster/health/ailments.h"
#include "common/base/strings.h"

namespace terrane::health {
namespace {

const v1::LogReport* NewestReport(std::span<const AskedMember> asked) {
  const v1::LogReport* newest = nullptr;
  const auto rank = [](const v1::LogReport& report) { return std::tuple(report.last_term(), report.last()); };
  for (const AskedMember& member : asked) {
    if (member.report && (newest == nullptr || rank(*member.report) > rank(*newest))) newest = &*member.report;
  }
  return newest;
}

bool HasLeader(std::span<const AskedMember> asked) {
  return std::ranges::any_of(asked, [](const AskedMember& one) { return one.report && one.report->has_leader(); });
}

std::string CountText(const GroupViews& views) {
  return StrCat(std::ranges::count_if(views, &v1::ReplicaView::answers), " of ", views.size());
}

void JudgeMetadata(const GroupViews& views, bool has_leader, v1::SurveyReplicasResponse* survey) {
  survey->set_metadata_has_leader(has_leader);
  survey->set_metadata_has_majority(has_leader || MajorityAnswers(views));
  const std::string_view state = has_leader                        ? "does not answer in time"
                                 : survey->metadata_has_majority() ? "has no leader"
                                                                   : "has no majority";
  survey->mutable_status()->add_problems(StrCat("the metadata service ", state, ": this proxy reaches ",
                                                CountText(views), " nodes. ",
                                                has_leader && std::ranges::none_of(views, &v1::ReplicaView::leader)
                                                    ? "Check the network from this proxy to its leader"
                                                    : NextStepFor(views)));
  for (const v1::ReplicaView& view : views) {
    v1::MetadataNode& node = *survey->mutable_status()->add_metadata();
    node.set_replica_id(view.replica_id());
    node.set_endpoint(view.endpoint());
    node.set_leader(view.leader());
    node.set_learner(view.learner());
    node.set_reachable(view.answers());
    node.set_applied(view.applied());
  }
}

}  // namespace

GroupViews ViewsOfMembers(std::span<const AskedMember> asked) {
  GroupViews views;
  const v1::LogReport* const newest = NewestReport(asked);
  const auto view_of = [&](uint64_t replica, const std::string& endpoint) -> v1::ReplicaView& {
    const auto known = std::ranges::find(views, replica, &v1::ReplicaView::replica_id);
    if (replica != 0 && known != views.end()) return *known;
    v1::ReplicaView& view = views.emplace_back();
    view.set_shard(asked.front().shard);
    view.set_replica_id(replica);
    view.set_endpoint(endpoint);
    view.set_learner(replica != 0 && !newest->voters().empty() && std::ranges::count(newest->voters(), replica) == 0);
    return view;
  };
  for (const AskedMember& member : asked) {
    if (!member.report) continue;
    v1::ReplicaView& view = view_of(member.report->replica_id(), member.endpoint);
    TakeOwnReport(*member.report, &view);
    view.set_leader(member.report->has_leader() && member.report->leader() == view.replica_id());
  }
  if (newest != nullptr && newest->has_data() && !newest->members().empty()) {
    for (const auto& [replica, endpoint] : newest->members()) view_of(replica, endpoint);
  } else {
    for (const AskedMember& member : asked) {
      if (!member.report) view_of(0, member.endpoint);
    }
  }
  std::ranges::stable_sort(views, {}, &v1::ReplicaView::replica_id);
  return views;
}

v1::SurveyReplicasResponse ViewOfSurvivors(std::span<const AskedMember> asked, size_t unasked_shards) {
  v1::SurveyReplicasResponse survey;
  v1::StatusResponse& status = *survey.mutable_status();
  status.set_partial(true);
  std::vector<Ailment> ailments;
  while (!asked.empty()) {
    const std::string& shard = asked.front().shard;
    const auto end = std::ranges::find_if(asked, [&](const AskedMember& member) { return member.shard != shard; });
    const std::span<const AskedMember> group(asked.begin(), end);
    const GroupViews views = ViewsOfMembers(group);
    if (shard.empty()) {
      JudgeMetadata(views, HasLeader(group), &survey);
    } else if (!HasLeader(group)) {
      status.add_problems(StrCat("shard ", shard, " has no leader: this proxy reaches ", CountText(views),
                                 " replicas. ", NextStepFor(views)));
    }
    FindAilments(views, &ailments);
    status.mutable_replicas()->Add(views.begin(), views.end());
    asked = asked.subspan(group.size());
  }
  AilmentHistory().Report(ailments, &status);
  if (unasked_shards > 0) status.add_warnings(StrCat(unasked_shards, " further shards were not asked"));
  return survey;
}

}  // namespace terrane::health
