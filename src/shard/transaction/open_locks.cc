// The requests of proxies and moves about the locks of open transactions.
#include <utility>

#include "shard/transaction/transaction_path.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

void TransactionPath::KeepLocks(CallState, const v1::ShardLocksRequest* request, v1::ShardLocksResponse* response,
                                DoneCallback done) {
  const absl::Status leads = core_->proposer->ServingTerm().status();
  // Its client has gone on at another proxy, so this one must neither renew the locks nor restore them.
  const bool is_refused = !request->ends() && core_->applier->refused_commits().Has(request->transaction());
  if (leads.ok() && !is_refused) *response = write_locks_.Keep(*request);
  if (request->ends()) kept_changes_.End(LockHolder::Of(request->transaction()));
  done(leads);
}

// A statement looks for the fence after it has taken a lock. So none is granted after this.
void TransactionPath::HandOverLocks(const v1::ReadOplogRequest& request, v1::OplogBatch* batch) {
  if (batch->entries().empty() || !core_->proposer->ServingTerm().ok()) return;
  const v1::PositionedEntry& last = *batch->entries().rbegin();
  if (!last.entry().has_fence()) return;
  const CopyId copy(request.copy_id());
  const std::shared_ptr<const Ownership> ownership = core_->applier->View();
  const OwnedChunk* const chunk = ownership->At(copy, request.range().min());
  if (chunk == nullptr || chunk->state == ChunkState::kOwned || chunk->fence != Position(last.position())) return;
  v1::HandedLocks handed = write_locks_.HandOver(copy, request.reader());
  // An older program would take them for all.
  if (handed.incomplete_ms() != 0 && !core_->proposer->Knows(kVersion03Level)) return;
  const std::chrono::milliseconds length = core_->applier->history().LengthOfOpen(last.entry().hybrid_time());
  handed.set_history_ms(static_cast<uint32_t>(length.count()));
  *batch->mutable_locks() = std::move(handed);
}

void TransactionPath::TakeOverLocks(CopyId copy, const v1::HandedLocks* handed) {
  write_locks_.TakeOver(copy, handed);
  // This shard may be newer than a snapshot.
  if (handed != nullptr && handed->history_ms() != 0) KeepHistory(std::chrono::milliseconds(handed->history_ms()));
}

void TransactionPath::EndOpen(LockHolder holder) {
  write_locks_.End(holder);
  kept_changes_.End(holder);
}

}  // namespace terrane::shard
