#include "shard/transaction/transaction_write.h"

#include <algorithm>

#include "common/base/error_kind.h"
#include "common/limits/transaction_limits.h"
#include "migration/ownership/session_marks.h"
#include "net/rpc/transaction_errors.h"
#include "shard/attempt_gate.h"
#include "shard/read/copy_schema.h"
#include "shard/request_gate.h"
#include "shard/state/entry_level.h"
#include "shard/write/document_check.h"

namespace terrane::shard {

namespace v1 = terrane::v1;

namespace {

bool MustBeFirst(const v1::Change& change) {
  return change.added() || (change.batch() != 0 && !change.retry().empty());
}

absl::Status CheckNotPrepared(const Core& core, LatchName name) {
  if (core.applier->locks().Find([name](const Prepared& prepared) { return prepared.Locks(name); }) == nullptr)
    return absl::OkStatus();
  return rpc::WriteConflict("another transaction is committing a change of the same document", name);
}

bool ReadsMuch(const google::protobuf::RepeatedPtrField<v1::WriteEntry>& parts) {
  constexpr ptrdiff_t kFewReads = 16;
  ptrdiff_t reads = 0;
  for (const v1::WriteEntry& part : parts)
    reads +=
        std::ranges::count_if(part.changes(), [](const v1::Change& one) { return MustBeFirst(one) || one.new_id(); });
  return reads > kFewReads;
}

}  // namespace

void TransactionWrite::Begin(std::vector<LatchName> more) {
  if (!call_.may_block && ReadsMuch(changes_.parts)) return End(NeedsWorker());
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
      if (change.deleted()) deleted_.push_back(latches_.back());
      if (change.new_id()) new_ids_.push_back(IdLatch(CollectionId(part.collection_id()), change.id()));
    }
  }
  std::ranges::sort(deleted_);
  std::ranges::sort(new_ids_);
  latches_.insert(latches_.end(), new_ids_.begin(), new_ids_.end());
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

absl::Status TransactionWrite::CheckParts(Term term, bool lacks_tickets) {
  // Another attempt may be a plain write by now, which does not look at this one's outcome.
  if (lacks_tickets && !changes_.parts.empty() && core_.proposer->Knows(kVersion03Level))
    return rpc::WriteConflict("the upgrade was finished during the write");
  if (AreOrderedWrites(changes_.parts) &&
      WallOfHybrid(changes_.time) > std::max(core_.clock->Wall(), core_.proposer->LogWall()) + HybridClock::kMaxAhead)
    return rpc::SnapshotUnavailable("the clock of the proxy is ahead");
  for (const v1::WriteEntry& part : changes_.parts) {
    TERRANE_RETURN_IF_ERROR(CheckPart(part));
    if (!new_ids_.empty()) TERRANE_RETURN_IF_ERROR(CheckNewIds(part));
    if (HasNewValidator(part)) TERRANE_RETURN_IF_ERROR(ValidateAgain(part));
    if (!part.has_tickets() || part.changes().empty()) continue;
    writing_ = BeginWriteOfAttempt(core_, part.tickets(), term, CopyId(part.copy_id()), Token(part.token()),
                                   part.changes(0).shard_key());
    if (writing_ == nullptr) return rpc::WriteConflict("another attempt of the write may have searched meanwhile");
  }
  return absl::OkStatus();
}

absl::Status TransactionWrite::CheckPart(const v1::WriteEntry& part) const {
  const RequestRoute route{CollectionId(part.collection_id()), CopyId(part.copy_id()), Token(part.token())};
  std::shared_ptr<const storage::ReadView> view;
  if (std::ranges::any_of(part.changes(), MustBeFirst)) {
    // This comes first: when a lock has ended, the store has its change.
    for (const v1::Change& change : part.changes())
      TERRANE_RETURN_IF_ERROR(CheckNotPrepared(core_, DocumentLatch(route.copy, change.shard_key(), change.id())));
    view = core_.store->View(route.copy, call_.reach()).value_or(nullptr);
  }
  if (const v1::RetryId& open = part.first_open(); view != nullptr && !open.session().empty()) {
    core_.sessions->Note(open.session(), open.statement(), core_.clock->Now());
    const absl::Status is_open = CheckNotEnded(*view, open.session(), open.statement());
    if (!is_open.ok()) return absl::IsFailedPrecondition(is_open) ? rpc::WriteConflict(MessageOf(is_open)) : is_open;
  }
  const auto ownership = core_.applier->View();
  const LockHolder holder = LockHolder::Of(changes_.transaction);
  const auto indexes = core_.applier->IndexesOf(route.copy);
  const absl::Status name = CheckName(core_, route.copy, part.name_revision());
  const bool lacks_entries =
      indexes != nullptr && indexes->GlobalSince(v1::GlobalIndex::FILLING) > part.entries_revision();
  for (const v1::Change& change : part.changes()) {
    const Verdict verdict = ownership->CheckKey(route, change.shard_key(), /*write=*/true);
    if (!verdict.serves()) return ForTransaction(ToStatus(verdict, core_.shard));
    if (!name.ok()) return ForTransaction(name);
    if (lacks_entries && !change.document().empty())
      return rpc::SnapshotUnavailable("a unique index has become global after the transaction began");
    TERRANE_RETURN_IF_ERROR(core_.transactions->write_locks().CheckCommit(
        holder, DocumentLatch(route.copy, change.shard_key(), change.id())));
    if (MustBeFirst(change)) {
      if (view == nullptr) return rpc::ChunkMoving();
      TERRANE_ASSIGN_OR_RETURN(const bool is_new, CheckIsFirst(*view, route.copy, change));
      if (is_new) continue;
    }
    TERRANE_RETURN_IF_ERROR(
        CheckUnchanged(core_, route.copy, {change.shard_key(), change.id()}, changes_.time, call_.reach()));
    if (!change.document().empty()) TERRANE_RETURN_IF_ERROR(CheckIndexable(indexes.get(), change.document()));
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
absl::StatusOr<bool> TransactionWrite::CheckIsFirst(const storage::ReadView& view, CopyId copy,
                                                    const v1::Change& change) const {
  v1::RetryRecord record;
  if (!record.ParseFromString(change.retry())) return InvalidArgument("the retry record of a statement is damaged");
  if (record.has_id()) {
    TERRANE_ASSIGN_OR_RETURN(const auto done, FindRecord(view, copy, change.shard_key(), change.id(), record.id()));
    if (done) return rpc::WriteConflict("a statement has run before");
  }
  if (change.document().empty() || record.matched() > 0) return false;
  TERRANE_ASSIGN_OR_RETURN(const auto stored, view.GetDocument(copy, change.shard_key(), change.id()));
  if (stored) return rpc::WriteConflict("a document has been inserted before");
  if (const absl::Status arrays = CheckArraysAllowed(core_, copy, change.shard_key()); !arrays.ok())
    return rpc::WriteConflict(MessageOf(arrays));
  const DocumentCheck check{core_.applier->IndexesOf(copy), /*skips_validator=*/false, core_.clock};
  TERRANE_RETURN_IF_ERROR(check.Check(change.document()));
  return true;
}

bool TransactionWrite::Deletes(CopyId copy, const DocumentPlace& place) const {
  const LatchName name = DocumentLatch(copy, place.first, place.second);
  const auto is_own_piece = [&](const Prepared& one) {
    return one.Locks(name) && IsSameId(one.entry().transaction(), changes_.transaction);
  };
  return std::ranges::binary_search(deleted_, name) || core_.applier->locks().Find(is_own_piece) != nullptr;
}

// The statements have found no other document, or have not looked. When they run again, they get the error.
absl::Status TransactionWrite::CheckNewIds(const v1::WriteEntry& part) const {
  const CollectionId collection(part.collection_id());
  const auto conflict = [] { return rpc::WriteConflict("another document has got the same _id"); };
  if (!IdHolders::CanFind(core_, CopyId(part.copy_id()))) return absl::OkStatus();
  std::vector<std::string_view> ids;
  for (const v1::Change& change : part.changes()) {
    if (!change.new_id()) continue;
    const LatchName name = IdLatch(collection, change.id());
    if (std::ranges::upper_bound(new_ids_, name) - std::ranges::lower_bound(new_ids_, name) > 1) return conflict();
    TERRANE_RETURN_IF_ERROR(CheckNotPrepared(core_, name));
    ids.push_back(change.id());
  }
  if (ids.empty()) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const IdHolders finder,
                           IdHolders::Open(core_, collection, CopyId(part.copy_id()), ids, call_.reach()));
  for (const v1::Change& change : part.changes()) {
    if (!change.new_id()) continue;
    TERRANE_ASSIGN_OR_RETURN(const auto holders, finder.Of({change.shard_key(), change.id()}, change.document()));
    if (!std::ranges::all_of(holders, [this](const IdHolders::Holder& one) { return Deletes(one.copy, one.place()); }))
      return conflict();
  }
  return absl::OkStatus();
}

TransactionWrite::Parts TransactionWrite::LoggedParts() const {
  Parts parts = changes_.parts;
  for (v1::WriteEntry& part : parts) {
    part.clear_validated_revision();
    part.clear_entries_revision();
    part.clear_first_open();
    part.clear_tickets();
  }
  if (!AreOrderedWrites(parts)) return parts;
  v1::RetryRecord expiry;
  expiry.set_expires_ms(ExpiryOfRetries());
  for (v1::WriteEntry& part : parts) {
    for (v1::Change& change : *part.mutable_changes()) {
      if (!change.retry().empty()) expiry.AppendToString(change.mutable_retry());
    }
  }
  return parts;
}

absl::Status TransactionWrite::ForTransaction(absl::Status refusal) const {
  if (refusal.ok() || (changes_.parts.empty() && !changes_.of_several_shards)) return refusal;
  const v1::ErrorDetail::Reason reason = rpc::ReasonOf(refusal);
  // The statements have found no duplicate in the snapshot.
  if (absl::IsAlreadyExists(refusal) || reason == v1::ErrorDetail::DOCUMENT_LOCKED)
    return rpc::WriteConflict(MessageOf(refusal));
  if (reason == v1::ErrorDetail::STALE_NAME)
    return rpc::SnapshotUnavailable("a collection was renamed or changed after the transaction began");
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
  TERRANE_RETURN_IF_ERROR(CheckNotPrepared(core, name));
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
