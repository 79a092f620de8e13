#include "shard/server/statistics.h"

#include <algorithm>

#include "common/base/hybrid_clock.h"
#include "common/limits/entries_name.h"
#include "migration/ownership/state_records.h"
#include "shard/write/write_brake.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

v1::ShardStatistics StatisticsCollector::Sizes() const {
  v1::ShardStatistics statistics = stored_.Get();
  if (const auto* log = core_->proposer->log()) statistics.set_term(log->Leader().term.value());
  statistics.set_applied(core_->store->AppliedPosition().value());
  statistics.set_feature_level(core_->applier->feature_level());
  if (const auto prepared = core_->applier->locks().All(); !prepared->empty())
    statistics.set_oldest_lock_ms((core_->proposer->LogWall() - WallOfHybrid(prepared->front()->time())).count());
  AddReplicas(&statistics);
  return statistics;
}

v1::ShardStatistics StatisticsCollector::ReadStore() const {
  v1::ShardStatistics statistics;
  if (const auto ownership = LoadOwnership(*core_->store->View()); ownership.ok()) {
    for (const OwnedChunk* chunk : ownership->All()) {
      switch (chunk->state) {
        case ChunkState::kOwned:
        case ChunkState::kWriteFenced:
        case ChunkState::kReadFenced:
          if (!IsNameOfEntries(chunk->collection_name))
            statistics.set_documents(statistics.documents() + chunk->digest.documents.count);
          statistics.set_document_bytes(statistics.document_bytes() + chunk->digest.documents.bytes);
          statistics.set_chunks(statistics.chunks() + 1);
          break;
        case ChunkState::kImporting:
        case ChunkState::kComplete:
        case ChunkState::kReleased:
          break;
      }
    }
  }
  if (const auto disk = core_->store->Disk(); disk.ok()) {
    statistics.set_disk_free_bytes(static_cast<int64_t>(disk->free_bytes));
    statistics.set_disk_total_bytes(static_cast<int64_t>(disk->total_bytes));
    statistics.set_disk_reserve_bytes(static_cast<int64_t>(disk->reserve_bytes));
  }
  AddOplog(&statistics);
  AddCache(&statistics);
  return statistics;
}

v1::ShardStatistics StatisticsCollector::Collect() {
  v1::ShardStatistics statistics = Sizes();
  AddRates(&statistics);
  return statistics;
}

void StatisticsCollector::WriteMetrics(metrics::Page* page) const {
  const v1::ShardStatistics sizes = Sizes();
  const metrics::Labels shard = {{"shard", core_->shard}};
  page->Counter("terrane_shard_reads_total", "Reads that this replica has served.", shard, core_->counts->reads.load());
  page->Counter("terrane_shard_writes_total", "Writes that this replica has served.", shard,
                core_->counts->writes.load());
  page->Gauge("terrane_shard_documents", "Documents in the chunks that the shard owns.", shard, sizes.documents());
  page->Gauge("terrane_shard_document_bytes", "Size of these documents.", shard, sizes.document_bytes());
  page->Gauge("terrane_shard_chunks", "Chunks that the shard owns.", shard, sizes.chunks());
  page->Gauge("terrane_shard_disk_free_bytes", "Free space on the disk of this replica.", shard,
              sizes.disk_free_bytes());
  page->Gauge("terrane_shard_disk_size_bytes", "Size of that disk.", shard, sizes.disk_total_bytes());
  page->Gauge("terrane_shard_cache_used_bytes", "Memory that the cache of data files uses.", shard,
              sizes.cache().used_bytes());
  const std::shared_ptr<const PreparedList> prepared = core_->applier->locks().All();
  page->Gauge("terrane_shard_prepared_transactions", "Transactions that lock documents until their outcome is known.",
              shard, prepared->size());
  page->Gauge("terrane_shard_oldest_lock_seconds", "Age of the oldest of these locks.", shard,
              static_cast<double>(sizes.oldest_lock_ms()) / 1000);
  const auto seconds = [](std::chrono::nanoseconds time) { return std::chrono::duration<double>(time).count(); };
  page->Gauge("terrane_shard_compaction_debt_bytes", "What compactions must still rewrite.", shard,
              sizes.compaction_debt_bytes());
  page->Gauge("terrane_shard_compaction_lag_ratio", "Above 0, writes are delayed; at 1, the store stalls.", shard,
              sizes.compaction_lag());
  const WriteBrake::Totals brake = core_->brake->totals();
  page->Counter("terrane_shard_write_delay_seconds_total", "How long writes have waited for compactions.", shard,
                seconds(brake.delayed));
  page->Counter("terrane_shard_stall_seconds_total", "How long the store has stalled the apply thread.", shard,
                seconds(brake.stalled));
  const Scheduler::Figures turns = Scheduler::Count();
  page->Gauge("terrane_shard_long_requests", "Requests of this process that take turns on the cores.", shard,
              turns.long_requests);
  page->Counter("terrane_shard_turn_wait_seconds_total", "How long such requests have waited for their turns.", shard,
                seconds(turns.waited));
}

void StatisticsCollector::AddReplicas(v1::ShardStatistics* statistics) const {
  const replication::ReplicatedLog* log = core_->proposer->log();
  if (log == nullptr) return;
  for (const replication::MemberStatus& member : log->Members()) {
    v1::ReplicaStatus* replica = statistics->add_replicas();
    replica->set_replica_id(member.replica.value());
    replica->set_endpoint(member.address);
    replica->set_learner(!member.voter);
    replica->set_non_voter(member.non_voter);
    replica->set_leader(member.leads);
    replica->set_applied(member.applied.value());
    replica->set_match(member.match.value());
    replica->set_silent_ms(member.silent.count());
    replica->set_fetching_checkpoint(member.fetching);
    replica->set_feature_level(member.feature_level);
    replica->set_held_up(member.held_up);
    if (member.condition) *replica->mutable_condition() = *member.condition;
    replica->set_lag_ms(member.lag.count());
  }
}

void StatisticsCollector::AddOplog(v1::ShardStatistics* statistics) const {
  const auto view = core_->store->View();
  const Position first = view->FirstOplogPosition();
  statistics->set_oplog_first(first.value());
  const auto cursor = view->Oplog(first);
  if (!cursor.ok() || !(*cursor)->Valid()) return;
  v1::OplogEntry entry;
  const std::string_view bytes = (*cursor)->entry();
  if (!entry.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return;
  const int64_t age_ms = core_->proposer->LogWall().count() - static_cast<int64_t>(entry.hybrid_time() >> 16);
  statistics->set_oplog_seconds(std::max<int64_t>(age_ms, 0) / 1000);
}

void StatisticsCollector::AddCache(v1::ShardStatistics* statistics) const {
  const storage::StoreStatistics store = core_->store->Statistics();
  statistics->set_storage_format(store.format);
  statistics->set_compaction_debt_bytes(static_cast<int64_t>(store.compaction_debt_bytes));
  statistics->set_compaction_lag(store.compaction_lag);
  v1::CacheStatus* cache = statistics->mutable_cache();
  cache->set_bytes(static_cast<int64_t>(memory_.cache_bytes));
  cache->set_used_bytes(static_cast<int64_t>(store.block_cache_bytes));
  cache->set_memory_bytes(static_cast<int64_t>(memory_.share_of.bytes));
  if (memory_.share_of.bytes == 0) return;
  cache->set_follows(memory_.share_of.of_cgroup ? v1::CacheStatus::CGROUP : v1::CacheStatus::MACHINE);
}

void StatisticsCollector::AddRates(v1::ShardStatistics* statistics) {
  std::lock_guard lock(mutex_);
  const MonotonicTime now = core_->clock->Now();
  const double seconds = std::chrono::duration<double>(now - since_).count();
  if (seconds >= 1) {
    const uint64_t reads = core_->counts->reads.load(std::memory_order_relaxed);
    const uint64_t writes = core_->counts->writes.load(std::memory_order_relaxed);
    reads_per_second_ = static_cast<double>(reads - reads_) / seconds;
    writes_per_second_ = static_cast<double>(writes - writes_) / seconds;
    p99_ms_ = static_cast<double>(core_->counts->foreground_us.Percentile(0.99)) / 1000;
    core_->counts->foreground_us.Reset();
    core_->counts->load.Tick(now, reads - reads_ + writes - writes_, *core_->applier->View());
    reads_ = reads;
    writes_ = writes;
    since_ = now;
  }
  statistics->set_reads_per_second(reads_per_second_);
  statistics->set_writes_per_second(writes_per_second_);
  statistics->set_foreground_p99_ms(p99_ms_);
}

}  // namespace terrane::shard
