#include "shard/jobs/imports.h"

#include <utility>

#include "shard/write/patches.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

ImportManager::Options ImportOptions(const Core* core, rpc::ChannelPool* pool) {
  ImportManager::Options options;
  options.host.store = core->store;
  options.host.clock = core->clock;
  options.host.await_segments = [core](CopyId copy) { return core->applier->pending_segments().Await(copy); };
  options.host.adds_in_background = [core] { return core->applier->AddsInBackground(); };
  options.host.ownership = [core] { return core->applier->View(); };
  options.host.propose = [core](v1::ShardEntry entry, std::function<void(absl::StatusOr<EntryResult>)> done) {
    core->proposer->Propose(std::move(entry), std::move(done));
  };
  options.host.take_over_time = [core](uint64_t time) { return core->proposer->TakeOverTime(time); };
  options.host.shorten = [core](const storage::ReadView& view, v1::ImportBatch* batch) {
    if (core->proposer->Knows(kVersion02Level)) UsePatches(view, CopyId(batch->copy_id()), batch->mutable_changes());
  };
  options.make_source = [pool](std::vector<std::string> endpoints) {
    return MakeGrpcImportSource(pool, std::move(endpoints));
  };
  options.serving = [core] { return core->proposer->ServingTerm().status(); };
  return options;
}

Pacer::Health HealthOf(const Core& core) {
  constexpr uint64_t kLaggingEntries = 20'000;
  constexpr std::chrono::seconds kAway(1);  // such a replica lags behind for another reason
  constexpr uint64_t kCompactionDebt = uint64_t{1} << 30;
  Pacer::Health health;
  if (const replication::ReplicatedLog* log = core.proposer->log(); log != nullptr && log->Leader().is_leader) {
    for (const replication::MemberStatus& member : log->Members()) {
      if (member.voter && !member.leads && member.silent < kAway &&
          member.match.value() + kLaggingEntries < log->Committed().value())
        health.replicas_lag = true;
    }
  }
  const storage::StoreStatistics store = core.store->Statistics();
  health.compaction_lags = store.compaction_debt_bytes > kCompactionDebt || store.compaction_lag > 0;
  const absl::StatusOr<storage::DiskUsage> disk = core.store->Disk();
  health.space_is_low = disk.ok() && disk->free_bytes < 3 * disk->reserve_bytes;
  health.disk_fills = disk.ok() && (health.space_is_low || disk->free_bytes < disk->total_bytes / 10);
  return health;
}

}  // namespace terrane::shard
