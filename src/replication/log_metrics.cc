#include "replication/log_metrics.h"

namespace terrane::replication {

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
  page->Gauge("terrane_copy_bytes", "Size of the whole copy that this replica fetches; 0: none.", labels,
              statistics.copy_bytes);
  page->Counter("terrane_copy_received_bytes_total", "Bytes of whole copies that this replica has received.", labels,
                statistics.copy_received_bytes);
  page->Gauge("terrane_raft_last_sync_duration_seconds", "How long the last write to the log has taken.", labels,
              std::chrono::duration<double>(statistics.last_sync).count());
}

}  // namespace terrane::replication
