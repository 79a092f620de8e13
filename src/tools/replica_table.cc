#include "tools/replica_table.h"

#include <cstdlib>

#include "cluster/health/replica_views.h"
#include "common/base/strings.h"
#include "tools/table.h"

namespace terrane::tools {
namespace {

std::string WholeTimeText(int64_t ms) {
  return ms < 1000 ? StrCat(ms, " ms") : health::TimeText(ms);
}

std::string ReplicaRole(const v1::ReplicaView& view) {
  if (!view.answers()) return "silent";
  if (view.leader()) return "leader";
  return view.non_voter() ? "non-voter" : view.learner() ? "learner" : "follower";
}

std::string ReplicaClock(const v1::ReplicaCondition& condition) {
  if (!condition.has_clock()) return "-";
  const v1::ClockCondition& clock = condition.clock();
  return StrCat(clock.offset_ms() < 0 ? "-" : "+", WholeTimeText(std::abs(clock.offset_ms())),
                clock.suspect() ? ", suspect" : "");
}

std::string ReplicaDisk(const v1::ReplicaCondition& condition) {
  const int64_t total = condition.disk_total_bytes();
  return total == 0 ? "-" : StrCat((100 * (total - condition.disk_free_bytes()) + total / 2) / total, " %");
}

std::string ReplicaRemark(const v1::ReplicaCondition& condition) {
  if (!condition.has_copy()) return condition.lacks_state().empty() ? "" : "needs a whole copy";
  const std::string progress = health::ProgressText(condition.copy());
  return StrCat(condition.copy().waiting().empty() ? "copies" : "its copy waits", progress.empty() ? "" : ": ",
                progress);
}

}  // namespace

std::vector<std::string> ReplicaTable(const v1::StatusResponse& status) {
  if (status.replicas().empty()) return {};
  // Without a leader, only the positions tell which replica is the newest.
  std::vector<std::vector<std::string>> rows = {{"group", "no.", "address", "role",
                                                 status.partial() ? "applied/log" : "lag", "disk", "sync", "clock",
                                                 "version"}};
  for (const v1::ReplicaView& view : status.replicas()) {
    std::vector<std::string>& row = rows.emplace_back();
    row = {view.shard().empty() ? "metadata" : view.shard(), view.replica_id() == 0 ? "-" : StrCat(view.replica_id()),
           view.endpoint(), ReplicaRole(view)};
    if (status.partial()) {
      row.push_back(view.answers() ? StrCat(view.applied(), "/", view.last()) : "-");
    } else {
      row.push_back(view.has_lag_ms() ? WholeTimeText(view.lag_ms()) : "-");
    }
    if (!view.has_condition()) continue;
    const v1::ReplicaCondition& condition = view.condition();
    row.insert(row.end(), {ReplicaDisk(condition), WholeTimeText(condition.sync_ms()), ReplicaClock(condition),
                           condition.version()});
    if (std::string remark = ReplicaRemark(condition); !remark.empty()) row.push_back(std::move(remark));
  }
  const Column number{.right = true};
  return Table({{}, number, {}, {}, number, number, number, number, {}, {}}, rows);
}

}  // namespace terrane::tools
