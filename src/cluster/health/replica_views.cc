#include "cluster/health/replica_views.h"

#include <algorithm>

#include "absl/strings/str_join.h"
#include "common/base/strings.h"
#include "common/base/units.h"

namespace terrane::health {
namespace {

// Raft counts only answers. A follower that does not hear its leader sends none, but asks it for votes.
bool CallsInVain(const v1::ReplicaStatus& follower, const v1::ReplicaStatus& leader) {
  const auto& by_leader = leader.condition().unheard_ms();
  const auto& by_follower = follower.condition().unheard_ms();
  return by_leader.contains(follower.replica_id()) && by_leader.at(follower.replica_id()) < kReplicaSilenceMs &&
         by_follower.contains(leader.replica_id()) && by_follower.at(leader.replica_id()) >= kReplicaSilenceMs;
}

}  // namespace

GroupViews ViewsOfLeader(const std::string& shard,
                         const google::protobuf::RepeatedPtrField<v1::ReplicaStatus>& replicas) {
  const auto leader = std::ranges::find_if(replicas, &v1::ReplicaStatus::leader);
  GroupViews views;
  for (const v1::ReplicaStatus& replica : replicas) {
    v1::ReplicaView& view = views.emplace_back();
    view.set_shard(shard);
    view.set_replica_id(replica.replica_id());
    view.set_endpoint(replica.endpoint());
    view.set_leader(replica.leader());
    view.set_learner(replica.learner());
    view.set_non_voter(replica.non_voter());
    view.set_silent_ms(replica.leader() ? 0 : replica.silent_ms());
    view.set_answers(view.silent_ms() < kReplicaSilenceMs ||
                     (leader != replicas.end() && CallsInVain(replica, *leader)));
    view.set_applied(replica.applied());
    view.set_last(replica.match());
    // A new leader knows no position of a member that it has not heard from. An older program measures no lag.
    if (replica.applied() > 0 && leader != replicas.end() && leader->has_condition()) view.set_lag_ms(replica.lag_ms());
    if (view.answers() && replica.has_condition()) *view.mutable_condition() = replica.condition();
  }
  return views;
}

void TakeOwnReport(const v1::LogReport& report, v1::ReplicaView* view) {
  view->set_answers(true);
  view->set_replica_id(report.replica_id());
  view->set_applied(report.applied());
  view->set_last(report.last());
  if (report.has_condition()) *view->mutable_condition() = report.condition();
}

std::string NameOf(const v1::ReplicaView& view) {
  const std::string number = view.replica_id() == 0 ? "" : StrCat(" ", view.replica_id());
  return view.shard().empty() ? StrCat("metadata node", number, " at ", view.endpoint())
                              : StrCat("replica", number, " of shard ", view.shard(), " at ", view.endpoint());
}

std::string TimeText(int64_t ms) {
  return FormatMillis(static_cast<double>(ms));
}

std::string ProgressText(const v1::WholeCopy& copy) {
  if (copy.bytes() <= 0) return "";
  const double share = static_cast<double>(copy.received_bytes()) / static_cast<double>(copy.bytes());
  return StrCat(static_cast<int>(100 * std::min(share, 1.0)), " % of ", FormatBytes(copy.bytes()),
                copy.left_ms() > 0 ? StrCat(", ", TimeText(copy.left_ms()), " left") : "");
}

bool MajorityAnswers(std::span<const v1::ReplicaView> group) {
  const auto answering =
      std::ranges::count_if(group, [](const v1::ReplicaView& view) { return !view.learner() && view.answers(); });
  return 2 * answering > std::ranges::count(group, false, &v1::ReplicaView::learner);
}

std::string NextStepFor(std::span<const v1::ReplicaView> group) {
  if (group.empty()) return "Start its replicas";
  const std::string& shard = group.front().shard();
  std::vector<std::string> missing;
  std::vector<std::string> empty;
  for (const v1::ReplicaView& view : group) {
    if (view.answers() && view.leader())
      return StrCat("Its leader at ", view.endpoint(), " runs. Check its disk, its load and its network");
    if (!view.answers() && !view.learner()) missing.push_back(view.endpoint());
    if (view.answers() && !view.learner() && view.has_condition() && view.last() == 0) empty.push_back(view.endpoint());
  }
  const std::string recover = shard.empty() ? "terrane metadata recover" : "terrane shard recover " + shard;
  const std::string last_resort =
      shard.empty() ? "terrane metadata rebuild" : StrCat("terrane shard restore ", shard, " BACKUP");
  const auto voters = static_cast<size_t>(std::ranges::count(group, false, &v1::ReplicaView::learner));
  if (!empty.empty() && 2 * empty.size() >= voters) {
    return StrCat("No log is left at ", absl::StrJoin(empty, " and "),
                  ": the directories are new, or damaged data was set aside (*.damaged). Stop those processes and put "
                  "their data back. If it is lost for good: ",
                  empty.size() + missing.size() == voters ? last_resort : recover);
  }
  if (2 * (voters - missing.size() - empty.size()) > voters)
    return "Most of its members run, but have elected no leader. Check their disks, and the network between them";
  std::string start = StrCat(missing.size() == 1 ? "Start the process at " : "Start the processes at ",
                             absl::StrJoin(missing, " and "), ", or check the network");
  if (std::ranges::none_of(group, &v1::ReplicaView::answers))
    return StrCat(start, ". If the disks are lost for good: ", last_resort);
  if (!empty.empty()) StrAppend(&start, ". Without a log, ", absl::StrJoin(empty, " and "), " cannot vote");
  return StrCat(start, ". If they are lost for good: ", recover);
}

}  // namespace terrane::health
