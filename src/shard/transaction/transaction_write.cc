#include "shard/transaction/transaction_write.h"

#include <algorithm>

#include "common/error_kind.h"
#include "common/transaction_limits.h"
#include "rpc/transaction_errors.h"
#include "shard/read/copy_schema.h"
#include "shard/state/entry_level.h"
#include "shard/write/document_check.h"

namespace terrane::shard {

namespace v1 = terrane::v1;

void TransactionWrite::Begin(std::vector<LatchName> more) {
  if (!call_.may_block && AreOrderedWrites(changes_.parts)) return End(NeedsWorker());
  latches_ = std::move(more);
  if (absl::Status status = AdmitChanges(); !status.ok()) return End(status);
  const auto self = std::static_pointer_cast<TransactionWrite>(shared_from_this());
  core_.latches->Acquire(std::move(latches_), [self](Latches::Hold hold) {
    self->hold_ = std::move(hold);
    if (absl::Status status = self->Decide(); !status.ok()) self->End(status);
  });
}

absl::Status LevelIsComing() {
  return rpc::WithReason(Unavailable("the shard has not taken over the feature level yet"),
                         v1::ErrorDetail::CHUNK_MOVING);
}

absl::Status TransactionWrite::AdmitChanges() {
  size_t bytes = 0;
  for (const v1::WriteEntry& part : changes_.parts) {
    for (const v1::Change& change : part.changes()) {
      latches_.push_back(DocumentLatch(CopyId(part.copy_id()), change.shard_key(), change.id()));
      bytes += change.document().size();
    }
  }
  TERRANE_RETURN_IF_ERROR(Admit(bytes));
  core_.counts->writes.fetch_add(1, std::memory_order_relaxed);
  if (std::ranges::any_of(changes_.parts, TellsWrites) && !core_.proposer->Knows(kVersion02Level))
    return LevelIsComing();
  if (!changes_.of_several_shards) return core_.proposer->CheckKnows(kTransactionsLevel, "transactions");
  if (absl::Status old = core_.proposer->CheckKnows(kPrepareLevel, "changes on several shards"); !old.ok())
    return absl::IsUnavailable(old) ? old : rpc::WithReason(old, v1::ErrorDetail::NOT_IN_TRANSACTION);
  return absl::OkStatus();
}

absl::Status TransactionWrite::CheckYoung() const {
  const auto age = core_.proposer->LogWall() - WallOfHybrid(changes_.time);
  if (age <= std::min<WallTime>(kTransactionLifetime, core_.retry_lifetime / 2)) return absl::OkStatus();
  return rpc::SnapshotUnavailable(StrCat("the transaction began more than ", kTransactionLifetime.count(), " s ago"));
}

absl::Status TransactionWrite::CheckParts() const {
  const auto ownership = core_.applier->View();
  const LockHolder holder = LockHolder::Of(changes_.transaction);
  const bool are_ordered = AreOrderedWrites(changes_.parts);
  v1::RetryRecord first;
  const bool are_inserts =
      are_ordered && first.ParseFromString(changes_.parts[0].changes(0).retry()) && first.matched() == 0;
  for (const v1::WriteEntry& part : changes_.parts) {
    const RequestRoute route{CollectionId(part.collection_id()), CopyId(part.copy_id()), Token(part.token())};
    const auto indexes = core_.applier->IndexesOf(route.copy);
    for (const v1::Change& change : part.changes()) {
      const Verdict verdict = ownership->CheckKey(route, change.shard_key(), /*write=*/true);
      if (!verdict.serves()) return ForTransaction(ToStatus(verdict, core_.shard));
      TERRANE_RETURN_IF_ERROR(core_.transactions->write_locks().CheckCommit(
          holder, DocumentLatch(route.copy, change.shard_key(), change.id())));
      if (are_inserts) continue;
      TERRANE_RETURN_IF_ERROR(
          CheckUnchanged(core_, route.copy, {change.shard_key(), change.id()}, changes_.time, call_.reach()));
      if (!change.document().empty()) TERRANE_RETURN_IF_ERROR(CheckIndexable(indexes.get(), change.document()));
    }
    if (are_ordered) TERRANE_RETURN_IF_ERROR(CheckOrderedWrites(part, are_inserts));
    if (HasNewValidator(part)) TERRANE_RETURN_IF_ERROR(ValidateAgain(part));
  }
  return absl::OkStatus();
}

bool TransactionWrite::HasNewValidator(const v1::WriteEntry& part) const {
  if (!part.has_validated_revision()) return false;
  const auto schema = core_.applier->IndexesOf(CopyId(part.copy_id()));
  return schema != nullptr && (schema->validator != nullptr || !schema->validator_problem.ok()) &&
         schema->schema_revision > part.validated_revision();
}

// A refusal makes the client repeat the transaction. Then the statement itself gets the validator's error.
absl::Status TransactionWrite::ValidateAgain(const v1::WriteEntry& part) const {
  if (!call_.may_block) return NeedsWorker();
  const CopyId copy(part.copy_id());
  const auto view = core_.store->View(copy);
  if (!view.ok()) return rpc::ChunkMoving();
  const DocumentCheck check{core_.applier->IndexesOf(copy), /*skips_validator=*/false, core_.clock};
  for (const v1::Change& change : part.changes()) {
    if (change.document().empty()) continue;
    TERRANE_ASSIGN_OR_RETURN(const auto old, (*view)->GetDocument(copy, change.shard_key(), change.id()));
    if (const absl::Status refusal = check.Check(change.document(), old); !refusal.ok())
      return rpc::SnapshotUnavailable(StrCat("a validator was set after the transaction began: ", MessageOf(refusal)));
  }
  return absl::OkStatus();
}

// After any refusal the proxy sends the statements one after the other, which gives each its own answer.
absl::Status TransactionWrite::CheckOrderedWrites(const v1::WriteEntry& part, bool are_inserts) const {
  if (WallOfHybrid(changes_.time) > std::max(core_.clock->Wall(), core_.proposer->LogWall()) + HybridClock::kMaxAhead)
    return rpc::SnapshotUnavailable("the clock of the proxy is ahead");
  const CopyId copy(part.copy_id());
  // This comes first: when a lock has ended, the store has its change.
  for (const v1::Change& change : part.changes()) {
    const LatchName name = DocumentLatch(copy, change.shard_key(), change.id());
    if (core_.applier->locks().Find([name](const Prepared& prepared) { return prepared.Locks(name); }))
      return rpc::WriteConflict("another transaction is committing a change of the same document");
  }
  const auto view = core_.store->View(copy);
  if (!view.ok()) return rpc::ChunkMoving();
  const DocumentCheck check{core_.applier->IndexesOf(copy), /*skips_validator=*/false, core_.clock};
  v1::RetryRecord record;
  for (const v1::Change& change : part.changes()) {
    if (!record.ParseFromString(change.retry())) return InvalidArgument("the retry record of a statement is damaged");
    TERRANE_ASSIGN_OR_RETURN(const auto done, FindRecord(**view, copy, change.shard_key(), change.id(), record.id()));
    if (done) return rpc::WriteConflict("a statement has run before");
    if (!are_inserts) continue;
    TERRANE_ASSIGN_OR_RETURN(const auto stored, (*view)->GetDocument(copy, change.shard_key(), change.id()));
    if (stored) return rpc::WriteConflict("a document has been inserted before");
    TERRANE_RETURN_IF_ERROR(check.Check(change.document()));
  }
  return absl::OkStatus();
}

TransactionWrite::Parts TransactionWrite::LoggedParts() const {
  Parts parts = changes_.parts;
  for (v1::WriteEntry& part : parts) part.clear_validated_revision();
  if (!AreOrderedWrites(parts)) return parts;
  v1::RetryRecord expiry;
  expiry.set_expires_ms(ExpiryOfRetries());
  for (v1::WriteEntry& part : parts) {
    for (v1::Change& change : *part.mutable_changes()) expiry.AppendToString(change.mutable_retry());
  }
  return parts;
}

absl::Status TransactionWrite::ForTransaction(absl::Status refusal) const {
  if (refusal.ok() || (changes_.parts.empty() && !changes_.of_several_shards)) return refusal;
  const v1::ErrorDetail::Reason reason = rpc::ReasonOf(refusal);
  // The statements have found no duplicate in the snapshot.
  if (absl::IsAlreadyExists(refusal) || reason == v1::ErrorDetail::DOCUMENT_LOCKED)
    return rpc::WriteConflict(MessageOf(refusal));
  if (reason != v1::ErrorDetail::CHUNK_FENCED) return refusal;
  // The proxy would hold the requests of the route's chunk, which may be another one. Older proxies do not wait.
  return core_.proposer->Knows(kPrepareLevel) ? rpc::ChunkMoving()
                                              : rpc::SnapshotUnavailable("a chunk of the transaction is moving");
}

void TransactionWrite::End(absl::Status status) {
  // A transaction with locks on other shards waits for no fence, because the same switch may wait for those locks.
  if (changes_.of_several_shards) status = ForTransaction(std::move(status));
  if (rpc::MayRunAgain(status)) EndLocks();
  Finish(std::move(status));
}

void TransactionWrite::EndLocks() const {
  core_.transactions->EndOpen(LockHolder::Of(changes_.transaction));
}

absl::Status CheckUnchanged(const Core& core, CopyId copy, const DocumentPlace& place, uint64_t time,
                            storage::Reach reach) {
  const LatchName name = DocumentLatch(copy, place.first, place.second);
  // This comes first: when a lock has ended, the history has its change.
  if (core.applier->locks().Find([name](const Prepared& prepared) { return prepared.Locks(name); }))
    return rpc::WriteConflict("another transaction is committing a change of the same document", name);
  TERRANE_ASSIGN_OR_RETURN(const CollectionId collection, CollectionOf(core, copy));
  TERRANE_ASSIGN_OR_RETURN(const SharedVersion old, core.applier->history().FirstAfter(collection, place, time, reach));
  if (old == nullptr) return absl::OkStatus();
  return WithPlace(rpc::WriteConflict("another write has changed a document since the transaction began", name), core,
                   copy, place);
}

absl::Status WithPlace(const absl::Status& conflict, const Core& core, CopyId copy, const DocumentPlace& place) {
  v1::ErrorDetail detail = rpc::DetailOf(conflict).value_or(v1::ErrorDetail());
  constexpr size_t kLongestKey = 1024;
  const std::shared_ptr<const Ownership> ownership = core.applier->View();
  if (const OwnedChunk* const chunk = ownership->At(copy, place.first);
      chunk != nullptr && place.first.size() <= kLongestKey) {
    detail.mutable_route()->set_collection_id(chunk->collection.value());
    detail.mutable_route()->mutable_range()->set_min(std::string(place.first));
  }
  return rpc::WithDetail(conflict, detail);
}

}  // namespace terrane::shard
