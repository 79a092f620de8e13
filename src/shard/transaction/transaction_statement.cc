#include "shard/transaction/transaction_statement.h"

#include "document/key_encoding.h"
#include "net/rpc/transaction_errors.h"
#include "shard/read/copy_schema.h"
#include "shard/request_gate.h"
#include "shard/state/carried_retries.h"
#include "shard/transaction/transaction_path.h"

namespace terrane::shard {

namespace v1 = terrane::v1;

TransactionStatement::TransactionStatement(const Core* core, Term term, uint64_t time,
                                           std::shared_ptr<MemoryOverlay> own, const v1::ShardEvaluateRequest* request,
                                           v1::ShardEvaluateResponse* response)
    : core_(*core),
      term_(term),
      time_(time),
      request_(*request),
      response_(*response),
      prepared_(core->applier->locks().Any() ? core->applier->locks().All() : nullptr),
      own_(std::move(own)) {}

absl::StatusOr<TransactionStatement::View> TransactionStatement::Overlay(View stored, CopyId copy) {
  TERRANE_ASSIGN_OR_RETURN(const Term term, core_.proposer->ServingTerm());
  if (term != term_) return Unavailable("the leader changed during the request");
  if (stored == stored_ && copy == copy_) return overlay_;
  if (stored != stored_) {
    TERRANE_ASSIGN_OR_RETURN(const CollectionId collection, CollectionOf(core_, copy));
    snapshot_ = OverlayOfSnapshot(&core_.applier->history(), collection, time_, stored->reach());
  }
  copy_ = copy;
  stored_ = std::move(stored);
  at_snapshot_ = OverlayView(&core_, stored_, copy, snapshot_);
  overlay_ = own_->empty() ? at_snapshot_ : OverlayView(&core_, at_snapshot_, copy, own_);
  return overlay_;
}

std::vector<replication::ProposeResult> TransactionStatement::Collect(std::vector<v1::ShardEntry> entries) {
  std::vector<replication::ProposeResult> results(entries.size());
  absl::Status status;
  for (size_t i = 0; i < entries.size(); ++i) {
    const int before = response_.changes_size();
    if (status.ok()) status = CollectOne(entries[i].mutable_write());
    if (!status.ok()) response_.mutable_changes()->DeleteSubrange(before, response_.changes_size() - before);
    results[i].outcome = replication::ProposeOutcome::kApplied;
    results[i].status = status;
  }
  // An operation collects again only after a refusal of everything.
  collected_.clear();
  latest_.clear();
  taken_.clear();
  if (!absl::IsAlreadyExists(status)) failure_.Update(status);
  return results;
}

absl::Status TransactionStatement::CollectOne(v1::WriteEntry* write) {
  const int first = response_.changes_size();
  for (v1::Change& change : *write->mutable_changes()) {
    TERRANE_ASSIGN_OR_RETURN(const bool found, Complete(&change));
    if (!found) continue;
    v1::EvaluatedChange* const collected = response_.add_changes();
    TERRANE_RETURN_IF_ERROR(LockDocument(change, collected));
    collected_.insert(collected->claim());
    collected->set_new_id(change.new_id());
    if (change.new_id()) collected->add_unique_values(IdLatch(CollectionId(write->collection_id()), change.id()));
    if (!change.steps().empty()) collected->mutable_step()->Swap(change.mutable_steps(0));
    if (change.deleted() && !change.document().empty()) {
      v1::Change& moved = *collected->mutable_moved();
      TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern pattern, PatternOf(core_, copy_));
      TERRANE_ASSIGN_OR_RETURN(*moved.mutable_shard_key(), pattern.EncodeWithNulls(change.document()));
      moved.set_id(change.id());
      moved.mutable_document()->swap(*change.mutable_document());
      TERRANE_RETURN_IF_ERROR(AddRetries(change, collected));
    }
    collected->mutable_shard_key()->swap(*change.mutable_shard_key());
    collected->mutable_id()->swap(*change.mutable_id());
    collected->mutable_document()->swap(*change.mutable_document());
  }
  const auto indexes = core_.applier->IndexesOf(copy_);
  return indexes != nullptr && indexes->ChecksUnique() ? CheckUnique(first) : absl::OkStatus();
}

absl::Status TransactionStatement::FitHolders(const IdHolders& finder, const DocumentPlace& place,
                                              std::string_view document, std::vector<IdHolders::Holder>* holders) {
  std::erase_if(*holders, [this](const IdHolders::Holder& one) { return own_->Has(one.place()); });
  for (const IdHolders::Holder& one : *holders)
    TERRANE_RETURN_IF_ERROR(CheckUnchanged(core_, one.copy, one.place(), time_, stored_->reach()));
  const std::shared_ptr<const IndexesOfCopy> schema = core_.applier->IndexesOf(copy_);
  const CopyIndex* const index = IdIndexOf(schema.get());
  std::string values(place.second);
  if (index != nullptr) {
    TERRANE_ASSIGN_OR_RETURN(document::IndexKey::Entries entries, index->key->EntriesOf(document));
    values = std::move(entries.values.front());
  }
  if (holders->empty() && request_.freed_values() == v1::FREED_IS_DUPLICATE)
    TERRANE_RETURN_IF_ERROR(AddFormerHolders(finder, place, index, values, holders));
  // The transaction may have deleted them, by a change that this request does not have.
  if (!holders->empty() && request_.own_is_partial()) response_.set_needs_all_own(true);
  if (own_->empty()) return absl::OkStatus();
  if (index != nullptr) TERRANE_RETURN_IF_ERROR(own_->Index(*schema).status());
  for (const DocumentPlace& other : index != nullptr ? own_->HoldersOf(index->id(), values) : own_->Beginning(values)) {
    if (other != place && finder.Owns(other.first))
      holders->push_back({copy_, std::string(other.first), std::string(other.second)});
  }
  return absl::OkStatus();
}

// The old versions are those of the whole collection, so this also finds the holders in other copies.
absl::Status TransactionStatement::AddFormerHolders(const IdHolders& finder, const DocumentPlace& place,
                                                    const CopyIndex* index, const std::string& values,
                                                    std::vector<IdHolders::Holder>* holders) const {
  const auto add = [&](const auto& cursor) {
    for (; cursor->Valid(); cursor->Next()) {
      const DocumentPlace other(cursor->shard_key(), cursor->id());
      if (other != place && (index != nullptr || other.second == place.second) && !own_->Has(other) &&
          finder.Owns(other.first))
        holders->push_back({copy_, std::string(other.first), std::string(other.second)});
    }
    return cursor->status();
  };
  return index != nullptr ? add(at_snapshot_->IndexEntries(copy_, index->prefix(), RangeOfKey(values)))
                          : add(at_snapshot_->Documents(copy_, {values, document::PrefixEnd(values)}));
}

absl::Status TransactionStatement::Lock(LatchName name, v1::EvaluatedChange* collected) const {
  if (request_.locking() == v1::LOCKS_FULLY) collected->add_locks(name - PartOfCopy(copy_));
  return core_.transactions->write_locks().Take(LockHolder::Of(request_.transaction()), request_.locking(), copy_,
                                                name);
}

// The lock comes first. Then each other write has ended, holds the latch, or will see the lock.
absl::Status TransactionStatement::LockDocument(const v1::Change& change, v1::EvaluatedChange* collected) {
  collected->set_claim(DocumentLatch(copy_, change.shard_key(), change.id()));
  if (const absl::Status locked = Lock(collected->claim(), collected); !locked.ok())
    return absl::IsAborted(locked) ? WithPlace(locked, core_, copy_, {change.shard_key(), change.id()}) : locked;
  if (request_.locking() == v1::LOCKS_FULLY) {
    if (core_.latches->Holds(collected->claim())) busy_.push_back({copy_, change.shard_key(), change.id()});
    // The next owner may have taken over the locks without this one.
    const std::shared_ptr<const Ownership> ownership = core_.applier->View();
    const OwnedChunk* const chunk = ownership->At(copy_, change.shard_key());
    if (chunk == nullptr || (chunk->state != ChunkState::kOwned && chunk->state != ChunkState::kComplete))
      return rpc::ChunkMoving();
  }
  return CheckUnchanged(core_, copy_, {change.shard_key(), change.id()}, time_, stored_->reach());
}

std::vector<LatchName> TransactionStatement::BusyLatches() const {
  std::vector<LatchName> names;
  names.reserve(busy_.size());
  for (const BusyDocument& one : busy_) names.push_back(DocumentLatch(one.copy, one.shard_key, one.id));
  return names;
}

absl::Status TransactionStatement::CheckBusyDocuments() const {
  for (const BusyDocument& one : busy_)
    TERRANE_RETURN_IF_ERROR(CheckUnchanged(core_, one.copy, {one.shard_key, one.id}, time_, storage::Reach::kDisk));
  return absl::OkStatus();
}

// A repeated write without the shard key may meet the document under its new key first. It must find its record there too.
absl::Status TransactionStatement::AddRetries(const v1::Change& left, v1::EvaluatedChange* collected) const {
  TERRANE_ASSIGN_OR_RETURN(std::vector<v1::RetryRecord> records,
                           CarriedRetries(*stored_, copy_, left, core_.applier->feature_level()));
  for (v1::RetryRecord& record : records) {
    record.set_carried(!record.of_one() && core_.applier->feature_level() >= kVersion03Level);
    // The outcome of a transaction is always found by its key.
    if (record.decision() == v1::RetryRecord::NO_TRANSACTION) collected->add_retries(record.SerializeAsString());
  }
  return absl::OkStatus();
}

// Such a change counts as a write, unless the transaction follows MongoDB. Applications use it to make sure that a document
// stays as they have read it.
absl::StatusOr<bool> TransactionStatement::Complete(v1::Change* change) const {
  if (change->deleted() || !change->document().empty()) return true;
  if (request_.skips_unchanged() && !change->replaced()) return false;
  v1::RetryRecord counts;
  if (!counts.ParseFromString(change->retry()) || counts.matched() == 0) return false;
  if (collected_.contains(DocumentLatch(copy_, change->shard_key(), change->id()))) return false;
  TERRANE_ASSIGN_OR_RETURN(auto document, overlay_->GetDocument(copy_, change->shard_key(), change->id()));
  if (!document) return Internal("a statement has matched a document that its snapshot does not have");
  change->set_document(*std::move(document));
  return true;
}

absl::Status TransactionStatement::CheckUnique(int first) {
  TERRANE_ASSIGN_OR_RETURN(const auto indexes, IndexesIn(core_, *stored_, copy_));
  if (indexes == nullptr) return absl::OkStatus();
  const auto values_of = [](const CopyIndex& index, std::string_view document) {
    document::IndexKey::Entries none;
    return document.empty() || !index.ChecksUnique() ? none.values
                                                     : index.key->EntriesOf(document).value_or(none).values;
  };
  TERRANE_RETURN_IF_ERROR(own_->Index(*indexes).status());
  for (int i = first; i < response_.changes_size(); ++i) {
    v1::EvaluatedChange& change = *response_.mutable_changes(i);
    const DocumentPlace place(change.shard_key(), change.id());
    latest_[place] = change.document();
    for (const CopyIndex& index : indexes->indexes) {
      std::optional<std::string> stored;
      if (index.MayHaveDuplicates()) {
        TERRANE_ASSIGN_OR_RETURN(stored, stored_->GetDocument(copy_, place.first, place.second));
      }
      const std::vector<std::string> tolerated = index.ToleratedValues(stored);
      for (const std::string& values : values_of(index, change.document())) {
        const bool is_tolerated = std::ranges::binary_search(tolerated, values);
        if (!is_tolerated && HasTaken(index, values)) return NoteDuplicate(index, values);
        taken_[{index.id(), values}] = {place, change.document().data()};
        const LatchName name = LockOfValues(copy_, index, values);
        change.add_unique_values(name);
        if (is_tolerated) continue;
        TERRANE_ASSIGN_OR_RETURN(const bool is_new, CheckNotStored(index, values));
        if (!is_new) continue;
        TERRANE_RETURN_IF_ERROR(CheckNotInSnapshot(index, values));
        TERRANE_RETURN_IF_ERROR(Lock(name, &change));
      }
    }
  }
  return absl::OkStatus();
}

bool TransactionStatement::HasTaken(const CopyIndex& index, const std::string& values) const {
  const auto taken = taken_.find({index.id(), values});
  if (taken != taken_.end() && latest_.at(taken->second.first).data() == taken->second.second) return true;
  return std::ranges::any_of(own_->HoldersOf(index.id(), values),
                             [this](const DocumentPlace& holder) { return !latest_.contains(holder); });
}

// Looks at the latest state, as the commit will.
absl::StatusOr<bool> TransactionStatement::CheckNotStored(const CopyIndex& index, const std::string& values) const {
  const auto entry = stored_->IndexEntries(copy_, index.prefix(), RangeOfKey(values));
  const bool is_new = !entry->Valid();
  for (; entry->Valid(); entry->Next()) {
    const DocumentPlace holder(entry->shard_key(), entry->id());
    if (latest_.contains(holder) || own_->Has(holder)) continue;
    // The statement has waited only for the locks of its own documents. The holder may have given up the value by now.
    const auto locks = [name = DocumentLatch(copy_, holder.first, holder.second)](const Prepared& one) {
      return one.Locks(name);
    };
    if (prepared_ != nullptr && FindPrepared(*prepared_, locks) != nullptr)
      return rpc::WriteConflict(
          StrCat("another transaction changes the document that has the same value in the ", index.Name()));
    TERRANE_ASSIGN_OR_RETURN(const auto seen, overlay_->GetDocument(copy_, holder.first, holder.second));
    if (seen) {
      const auto had = index.key->EntriesOf(*seen);
      if (had.ok() && std::ranges::binary_search(had->values, values)) return NoteDuplicate(index, values);
    }
    return rpc::WriteConflict(StrCat("another write has taken the same value in the ", index.Name()));
  }
  TERRANE_RETURN_IF_ERROR(entry->status());
  return is_new;
}

// Such a holder has changed after the snapshot, so it is none of the transaction's own documents.
absl::Status TransactionStatement::CheckNotInSnapshot(const CopyIndex& index, const std::string& values) const {
  if (request_.freed_values() == v1::FREED_IS_FREE || !own_->HoldersOf(index.id(), values).empty())
    return absl::OkStatus();
  const auto holder = at_snapshot_->IndexEntries(copy_, index.prefix(), RangeOfKey(values));
  if (!holder->Valid()) return holder->status();
  if (request_.freed_values() == v1::FREED_IS_DUPLICATE) return DuplicateValues(index, values);
  return rpc::WriteConflict(StrCat("another write has freed the same value in the ", index.Name()));
}

absl::Status TransactionStatement::NoteDuplicate(const CopyIndex& index, std::string_view values) const {
  // The transaction may have freed the value, by a change that this request does not have.
  if (request_.own_is_partial()) response_.set_needs_all_own(true);
  return DuplicateValues(index, values);
}

}  // namespace terrane::shard
