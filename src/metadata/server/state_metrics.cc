#include "metadata/server/state_metrics.h"

#include "metadata/health/failed_proofs.h"
#include "metadata/health/last_backup.h"
#include "migration/stages.h"

namespace terrane::metadata {

void WriteStateMetrics(const State& state, WallTime now, metrics::Page* page) {
  int64_t running = 0;
  const v1::Migration* last_switch = nullptr;
  for (const auto& [id, move] : state.migrations()) {
    if (!migration::IsEnded(migration::StageOf(move))) ++running;
    if (move.figures().write_pause_ms() > 0) last_switch = &move;
  }
  page->Gauge("terrane_cluster_collections", "Collections of the cluster.", {}, state.collections().size());
  page->Gauge("terrane_cluster_chunks", "Chunks of all collections.", {}, state.chunk_count());
  page->Gauge("terrane_cluster_users", "Users; with none, clients need no login.", {}, state.users().size());
  page->Gauge("terrane_cluster_running_moves", "Moves that have not ended.", {}, running);
  page->Counter("terrane_cluster_moves_total", "Moves that were begun.", {}, state.next_migration_id() - 1);
  page->Gauge("terrane_cluster_failed_proofs", "Moves of the last day whose copy has differed from its source.", {},
              FailedProofs(state, now).size());
  page->Gauge("terrane_cluster_last_write_pause_seconds", "How long the newest move that has switched has held writes.",
              {}, last_switch == nullptr ? 0 : last_switch->figures().write_pause_ms() / 1000);
  if (const std::optional<v1::LastBackup> backup = LastBackupOf(state, now)) {
    page->Gauge("terrane_cluster_backup_age_seconds", "Age of the latest moment in the last backup.", {},
                static_cast<double>(backup->age_ms()) / 1000);
  }
  for (const v1::LastBackup& backup : ContinuousBackupsOf(state, now)) {
    page->Gauge("terrane_cluster_backup_lag_seconds", "Age of the last change that a continuous backup has.",
                {{"place", backup.place()}}, static_cast<double>(backup.age_ms()) / 1000);
    page->Gauge("terrane_cluster_backup_overdue", "1 if a continuous backup has missed several rounds.",
                {{"place", backup.place()}}, backup.is_overdue() ? 1 : 0);
    page->Gauge("terrane_cluster_backup_damaged", "1 if the last verification of a backup has found damage.",
                {{"place", backup.place()}}, backup.is_damaged() ? 1 : 0);
  }
}

}  // namespace terrane::metadata
