#include "shard/server/transfers.h"

#include <span>
#include <string_view>
#include <utility>

#include "migration/transfer/background.h"
#include "net/rpc/distances.h"
#include "shard/jobs/imports.h"
#include "shard/state/indexes.h"
#include "shard/transaction/transaction_path.h"

namespace terrane::shard {

void Transfers::MakeFiles(const LocalReplica* replica, std::function<std::string()> endpoint) {
  ShardHost* const host = &replica->host();
  SegmentFiles::Options options;
  options.store = &host->store();
  options.peers = replica->ConnectPeers();
  options.endpoint = std::move(endpoint);
  options.ownership = [host] { return host->applier().View(); };
  options.log_first = [host] {
    const replication::ReplicatedLog* log = host->proposer().log();
    return log == nullptr ? Position(0) : log->Statistics().first;
  };
  options.hand_on = [host] {
    replication::ReplicatedLog* log = host->proposer().log();
    if (log == nullptr || !log->Leader().is_leader) return;
    log->TransferLeadership().IgnoreError();  // SegmentFiles calls this again
  };
  options.is_pending = [host](std::string_view name) { return host->applier().pending_segments().Needs(name); };
  options.build_has_ended = [host](CopyId copy, Position build) {
    return NeedsNoMoreFiles(*host->store().View(), copy, build).value_or(false);
  };
  options.applied_term = [host] { return host->applier().applied_term(); };
  options.distance_of = rpc::KnownDistance;
  files_ = std::make_unique<SegmentFiles>(std::move(options));
}

void Transfers::MakeImports(const LocalReplica* replica, rpc::ChannelPool* pool) {
  ShardHost* const host = &replica->host();
  ImportManager::Options options = ImportOptions(&host->core(), pool);
  options.host.hold = [this](const MoveRef& move, CopyId copy, std::span<const storage::SegmentFile> files,
                             const std::function<bool()>& cancelled) {
    return files_->HoldOnMajority(move, copy, files, cancelled);
  };
  options.host.peers = [replica] { return replica->ConnectPeers(); };
  pacer_ = std::make_unique<Pacer>(&host->core().counts->paced, [host] { return HealthOf(host->core()); });
  store_ = &host->store();
  store_->PaceRemovals([pacer = pacer_.get()](int64_t bytes, const std::function<bool()>& stopped) {
    YieldToRequests();
    pacer->Pace(bytes, Pacer::Side::kSource, pacer->UsualPace(), stopped);
  });
  options.host.pacer = host->mutable_core()->pacer = pacer_.get();
  options.host.replay = std::bind_front(&ReadPath::Replay, &host->reads());
  options.host.shard = host->core().shard;
  options.host.take_over_locks = std::bind_front(&TransactionPath::TakeOverLocks, host->core().transactions);
  options.host.lacks_old_versions = [applier = host->core().applier](const OwnedChunk& chunk) {
    return applier->history().IsBehindImport(chunk.collection, chunk.range, applier->IndexesOf(chunk.copy).get());
  };
  imports_ = std::make_unique<ImportManager>(std::move(options));
}

void Transfers::StopImports() {
  imports_->Stop();
  store_->PaceRemovals(nullptr);
}

}  // namespace terrane::shard
