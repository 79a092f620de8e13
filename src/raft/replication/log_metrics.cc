#include "raft/replication/log_metrics.h"

#include <string>

#include "raft/replication/recent_damage.h"

namespace terrane::replication {
namespace {

double MetricSeconds(int64_t ms) {
  return static_cast<double>(ms) / 1000;
}

void WriteConditionMetrics(const v1::ReplicaCondition& condition, const metrics::Labels& labels, metrics::Page* page) {
  page->Gauge("terrane_replica_sync_delay_seconds", "How long writes to the log take, also one that is under way.",
              labels, MetricSeconds(condition.sync_ms()));
  page->Gauge("terrane_replica_store_wait_seconds", "How long the oldest read or write of the data has been under way.",
              labels, MetricSeconds(condition.store_wait_ms()));
  page->Gauge("terrane_replica_lacks_state", "1 if this replica needs or fetches a whole copy.", labels,
              !condition.lacks_state().empty() || condition.has_copy());
  page->Gauge("terrane_replica_damaged", "1 if the check of files has found damage that it could not repair.", labels,
              !condition.file_check().damage().empty());
  page->Gauge("terrane_replica_recent_damage", "1 if this process has found damaged data in the last hour.", labels,
              RecentDamage::Exists());
  page->Gauge("terrane_replica_name_server_fails", "1 if it cannot look up a host name that it has found before.",
              labels, !condition.name_server().empty());
  page->Gauge("terrane_replica_copy_size_bytes", "Size of the whole copy that it fetches; 0 without one.", labels,
              condition.copy().bytes());
  page->Gauge("terrane_replica_copy_received_bytes", "How much of that copy it has.", labels,
              condition.copy().received_bytes());
  page->Gauge("terrane_replica_copy_left_seconds", "Estimated time until that copy is done.", labels,
              MetricSeconds(condition.copy().left_ms()));
  page->Gauge("terrane_replica_copy_waiting", "1 if that copy makes no progress.", labels,
              !condition.copy().waiting().empty());
  if (condition.disk_total_bytes() == 0) return;
  page->Gauge("terrane_replica_disk_free_bytes", "Free space on the disk of this replica.", labels,
              condition.disk_free_bytes());
  page->Gauge("terrane_replica_disk_size_bytes", "Size of that disk.", labels, condition.disk_total_bytes());
}

void WriteMemberMetrics(const ReplicatedLog& log, std::string_view group, metrics::Page* page) {
  for (const MemberStatus& member : log.Members()) {
    const std::string replica = std::to_string(member.replica.value());
    const metrics::Labels labels = {{"group", group}, {"member", replica}, {"address", member.address}};
    page->Gauge("terrane_raft_member_silence_seconds", "Time since the leader last heard from the member.", labels,
                MetricSeconds(member.silent.count()));
    // A new leader knows no position of a member that it has not heard from.
    if (member.applied == Position(0)) continue;
    page->Gauge("terrane_raft_member_lag_seconds", "Age of the oldest committed entry that the member has not applied.",
                labels, MetricSeconds(member.lag.count()));
  }
}

}  // namespace

void WriteLogMetrics(const ReplicatedLog& log, std::string_view group, metrics::Page* page) {
  const metrics::Labels labels = {{"group", group}};
  const LeaderState leader = log.Leader();
  const LogStatistics statistics = log.Statistics();
  page->Gauge("terrane_raft_leader", "1 if this replica leads its group.", labels, leader.is_leader);
  page->Gauge("terrane_raft_term", "The current term; it grows with each election.", labels, leader.term.value());
  page->Gauge("terrane_raft_applied_position", "Position of the last log entry that this replica has applied.", labels,
              statistics.applied.value());
  page->Gauge("terrane_raft_log_bytes", "Size of the log on disk.", labels, statistics.log_bytes);
  page->Counter("terrane_raft_log_syncs_total", "Writes to the log, each with a sync.", labels, statistics.batches);
  page->Counter("terrane_raft_log_written_bytes_total", "Bytes written to the log.", labels, statistics.bytes_written);
  page->Counter("terrane_raft_fetched_bytes_total", "Bytes of whole copies that this replica has received.", labels,
                statistics.copy_received_bytes);
  page->Gauge("terrane_raft_last_sync_duration_seconds", "How long the last write to the log has taken.", labels,
              std::chrono::duration<double>(statistics.last_sync).count());
  WriteConditionMetrics(log.Condition(), labels, page);
  if (leader.is_leader) WriteMemberMetrics(log, group, page);
}

}  // namespace terrane::replication
