// Applies the entries that change documents and retry records.
#include <algorithm>
#include <map>
#include <utility>

#include "common/status.h"
#include "document/builder.h"
#include "ownership/convert.h"
#include "shard/state/applier.h"
#include "shard/state/change_notes.h"
#include "shard/state/entry_level.h"
#include "shard/state/latches.h"
#include "shard/state/write_gate.h"
#include "storage/byte_patch.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
using replication::ApplyResult;

namespace {

void SetCommitTime(v1::OplogEntry* transaction) {
  for (v1::WriteEntry& part : *transaction->mutable_parts()) {
    for (v1::Change& change : *part.mutable_changes()) {
      v1::RetryRecord outcome;
      if (change.retry().empty() || !outcome.ParseFromString(change.retry()) || !outcome.has_prepared()) continue;
      outcome.mutable_prepared()->set_commit_time(transaction->hybrid_time());
      change.set_retry(outcome.SerializeAsString());
    }
  }
}

}  // namespace

void Applier::AdmitKeys(const v1::WriteEntry& write, ApplyResult* result) {
  keys_.clear();
  for (const v1::Change& change : write.changes()) keys_.push_back(change.shard_key());
  const Verdict verdict = ownership_.AdmitWrite(
      {CollectionId(write.collection_id()), CopyId(write.copy_id()), Token(write.token())}, keys_);
  result->status = verdict.serves() ? absl::OkStatus() : ToStatus(verdict, options_.shard);
}

// The leader has read the documents under their latches, so each replica must have the same ones.
absl::Status Applier::ExpandPatches(Position position, CopyId copy,
                                    google::protobuf::RepeatedPtrField<v1::Change>* changes) {
  std::map<DocumentPlace, std::string_view> changed;  // by this entry
  for (v1::Change& change : *changes) {
    const DocumentPlace place(change.shard_key(), change.id());
    if (!change.patch().empty()) {
      std::optional<std::string> stored;
      const auto earlier = changed.find(place);
      if (earlier == changed.end()) {
        TERRANE_ASSIGN_OR_RETURN(stored, batch_->GetDocument(copy, place.first, place.second));
      }
      const std::string_view old = stored ? *stored : earlier != changed.end() ? earlier->second : std::string_view();
      std::optional<std::string> document = storage::ApplyPatch(old, change.patch());
      if (!document) {
        return replication::NeedsCheckpoint(position, StrCat("entry ", position.value(), " of shard ", options_.shard,
                                                             " changes a document that differs on this replica"));
      }
      change.set_document(*std::move(document));
      change.clear_patch();
    }
    if (change.deleted() || !change.document().empty()) changed[place] = change.document();
  }
  return absl::OkStatus();
}

absl::Status Applier::AdmitWrite(const v1::WriteEntry* write, ApplyResult* result) {
  const CopyId copy(write->copy_id());
  AdmitKeys(*write, result);
  if (!result->status.ok()) return absl::OkStatus();
  result->status = CheckNotLocked(*write);
  if (!result->status.ok()) return absl::OkStatus();
  return FindDuplicates(copy, *write, &result->status);
}

absl::Status Applier::WriteChanges(v1::WriteEntry* write, v1::OplogEntry* oplog) {
  const CopyId copy(write->copy_id());
  OwnedChunk* chunk = nullptr;
  for (v1::Change& change : *write->mutable_changes()) {
    if (chunk == nullptr || !chunk->range.Contains(change.shard_key())) chunk = ownership_.At(copy, change.shard_key());
    TERRANE_RETURN_IF_ERROR(WriteChange(chunk, change, oplog->add_notes(), oplog->commit_time()));
    // The targets of moves read the oplog, and these say nothing about their copies.
    change.clear_added();
    change.clear_replaced();
  }
  return absl::OkStatus();
}

absl::Status Applier::AdmitParts(const google::protobuf::RepeatedPtrField<v1::WriteEntry>& parts, ApplyResult* result) {
  // A unique index contains the shard key, so equal values cannot lie in two parts.
  const auto changes_document = [](const v1::Change& change) { return change.deleted() || !change.document().empty(); };
  for (const v1::WriteEntry& part : parts) {
    TERRANE_RETURN_IF_ERROR(AdmitWrite(&part, result));
    // A closed collection still stores that a transaction is aborted.
    if (result->status.ok() && std::ranges::any_of(part.changes(), changes_document))
      result->status = CheckWriteGate(indexes_.Find(CopyId(part.copy_id())), part.writer());
    if (!result->status.ok()) return absl::OkStatus();
  }
  return absl::OkStatus();
}

absl::Status Applier::ApplyTransaction(Position position, v1::ShardEntry* entry, ApplyResult* result) {
  v1::OplogEntry oplog;
  oplog.set_hybrid_time(entry->hybrid_time());
  oplog.mutable_parts()->Swap(entry->mutable_transaction()->mutable_parts());
  TERRANE_RETURN_IF_ERROR(AdmitParts(oplog.parts(), result));
  if (!result->status.ok()) return absl::OkStatus();
  if (entry->transaction().has_prepared()) {
    SetCommitTime(&oplog);
    result->value = entry->hybrid_time();
  }
  for (v1::WriteEntry& part : *oplog.mutable_parts()) TERRANE_RETURN_IF_ERROR(WriteChanges(&part, &oplog));
  WriteOplog(position, oplog);
  return absl::OkStatus();
}

absl::Status Applier::ApplyWrite(Position position, v1::ShardEntry* entry, ApplyResult* result) {
  v1::WriteEntry* write = entry->mutable_write();
  const bool is_capped = IsCapped(*write) && !ownership_.OfCopy(CopyId(write->copy_id())).empty();
  if (is_capped) TERRANE_RETURN_IF_ERROR(PlaceInCapped(position, write));
  uint64_t subject = 0;
  if (HasPatches(*write)) {
    AdmitKeys(*write, result);
    if (!result->status.ok()) return absl::OkStatus();
    TERRANE_RETURN_IF_ERROR(ExpandPatches(position, CopyId(write->copy_id()), write->mutable_changes()));
    if (write->changes_size() == 1)
      subject = DocumentLatch(CopyId(write->copy_id()), write->changes(0).shard_key(), write->changes(0).id());
  }
  TERRANE_RETURN_IF_ERROR(AdmitWrite(write, result));
  if (result->status.ok() || absl::IsAlreadyExists(result->status)) {
    absl::Status passes = CheckWriteGate(indexes_.Find(CopyId(write->copy_id())), write->writer());
    if (!passes.ok()) result->status = std::move(passes);
  }
  if (!result->status.ok()) return absl::OkStatus();
  if (is_capped) TERRANE_RETURN_IF_ERROR(MakeRoomInCapped(write));
  v1::OplogEntry oplog;
  TERRANE_RETURN_IF_ERROR(WriteChanges(write, &oplog));
  oplog.set_hybrid_time(entry->hybrid_time());
  oplog.set_collection_id(write->collection_id());
  oplog.set_copy_id(write->copy_id());
  oplog.mutable_changes()->Swap(write->mutable_changes());
  WriteOplog(position, oplog, subject);
  return absl::OkStatus();
}

absl::Status Applier::ApplyImportBatch(Position position, v1::ShardEntry* entry, ApplyResult* result) {
  v1::ImportBatch* import = entry->mutable_import_batch();
  EntryResult outcome = ownership_.CheckImportBatch(*import);
  outcome.position = position;
  if (outcome.outcome == Outcome::kApplied) {
    if (HasPatches(*import))
      TERRANE_RETURN_IF_ERROR(ExpandPatches(position, CopyId(import->copy_id()), import->mutable_changes()));
    OwnedChunk* chunk = nullptr;
    v1::OplogEntry oplog;
    for (v1::Change& change : *import->mutable_changes()) {
      if (chunk == nullptr) chunk = ownership_.At(CopyId(import->copy_id()), change.shard_key());
      const Import& state = *chunk->import;
      // This range is being copied again as of open_position. No batch of the source's oplog may go beyond that
      // position, so its changes to the range are older than the new data (trap T14).
      const bool in_open_range = import->repair_position() == 0 && state.open_position.value() != 0 &&
                                 state.open_range.Contains(change.shard_key());
      if (in_open_range) continue;
      change.clear_added();  // sources of newer versions do not send it
      TERRANE_RETURN_IF_ERROR(WriteChange(chunk, change));
      // Change streams leave these changes out, and a later move begins after them. Only a LongScan reads them, for the
      // names of the records.
      if (!change.document().empty() && feature_level() >= kVersion02Level)
        change.set_document(document::Builder().Finish());
      oplog.add_changes()->Swap(&change);
    }
    if (chunk != nullptr && oplog.changes_size() > 0) {
      oplog.set_hybrid_time(entry->hybrid_time());
      oplog.set_collection_id(chunk->collection.value());
      oplog.set_copy_id(import->copy_id());
      oplog.set_origin(import->move().migration_id());
      WriteOplog(position, oplog);
    }
    ownership_.FinishImportBatch(*import);
    hybrid_->ObserveForeign(import->hybrid_time());
  }
  result->status = ToStatus(outcome, FromProto(import->move()));
  result->value = std::move(outcome);
  return absl::OkStatus();
}

absl::Status Applier::ApplyExpireRetries(Position position, v1::ShardEntry* entry, ApplyResult* result) {
  v1::ExpireRetries* expire = entry->mutable_expire_retries();
  const CopyId copy(expire->copy_id());
  v1::OplogEntry oplog;
  for (v1::Change& change : *expire->mutable_removed()) {
    OwnedChunk* chunk = ownership_.At(copy, change.shard_key());
    // Only the owner removes records, and not after a fence (F): the source has reported the digest at F, and the
    // target compares its own with it.
    if (chunk == nullptr || chunk->state != ChunkState::kOwned) continue;
    v1::RetryRecord asked;
    if (!asked.ParseFromString(change.retry())) continue;
    TERRANE_ASSIGN_OR_RETURN(const auto stored, batch_->GetRetry(copy, change.shard_key(), change.id(),
                                                                 asked.id().session(), asked.id().statement()));
    v1::RetryRecord record;
    if (!stored || !record.ParseFromString(*stored) || record.expires_ms() >= expire->before_ms()) continue;
    change.clear_document();
    change.clear_deleted();
    change.set_retry_removed(true);
    TERRANE_RETURN_IF_ERROR(WriteChange(chunk, change));
    oplog.set_collection_id(chunk->collection.value());
    oplog.add_changes()->Swap(&change);
  }
  if (oplog.changes_size() > 0) {
    oplog.set_hybrid_time(entry->hybrid_time());
    oplog.set_copy_id(expire->copy_id());
    WriteOplog(position, oplog);
  }
  result->value = EntryResult{.outcome = Outcome::kApplied, .position = position, .digest = {}, .why = {}};
  return absl::OkStatus();
}

absl::Status Applier::WriteChange(OwnedChunk* chunk, const v1::Change& change, v1::ChangeNote* note,
                                  uint64_t commit_time) {
  const CopyId copy = chunk->copy;
  ChunkDigest removed;
  ChunkDigest added;
  const bool writes = change.deleted() || !change.document().empty();
  if (writes) {
    std::optional<std::string> old;
    if (!change.added()) {
      TERRANE_ASSIGN_OR_RETURN(old, batch_->GetDocument(copy, change.shard_key(), change.id()));
    }
    if (old) removed.SubtractDocument(change.shard_key(), change.id(), *old);
    if (!change.deleted()) {
      added.AddDocument(change.shard_key(), change.id(), change.document());
      batch_->PutDocument(copy, change.shard_key(), change.id(), change.document());
    } else if (old) {
      batch_->DeleteDocument(copy, change.shard_key(), change.id());
    }
    indexes_.Replace(copy, {change.shard_key(), change.id()}, old,
                     change.deleted() ? std::nullopt : std::optional<std::string_view>(change.document()),
                     batch_.get());
    if (note != nullptr) {
      FillNote(change, old, chunk->shard_key, note);
      if (const IndexesOfCopy* const schema = indexes_.Find(copy);
          old && schema != nullptr && schema->options.pre_images())
        note->set_before(*old);
      if (old && !chunk->next_shard_key.empty()) NoteLeftKey(*chunk, change, *old, note);
      history_.Record(copy, {change.shard_key(), change.id()}, entry_time_, std::move(old), commit_time);
    }
  }
  if (!change.retry().empty()) TERRANE_RETURN_IF_ERROR(WriteRetry(copy, change, &removed, &added));
  // `removed` contains negative numbers, so add it.
  added += removed;
  ownership_.Replace(chunk, change.shard_key(), {}, added);
  return absl::OkStatus();
}

absl::Status Applier::WriteRetry(CopyId copy, const v1::Change& change, ChunkDigest* removed, ChunkDigest* added) {
  v1::RetryRecord record;
  // As in Apply(), a newer version wrote this. It is not damage.
  if (!record.ParseFromString(change.retry())) {
    return FailedPrecondition("the log of shard ", options_.shard,
                              " holds a retry record that this program cannot read; start a newer version of it");
  }
  const std::string& session = record.id().session();
  const int64_t statement = record.id().statement();
  std::optional<std::string> old;
  if (!change.added()) {
    TERRANE_ASSIGN_OR_RETURN(old, batch_->GetRetry(copy, change.shard_key(), change.id(), session, statement));
  }
  if (old) removed->SubtractRetry(change.shard_key(), change.id(), *old);
  if (!change.retry_removed()) {
    added->AddRetry(change.shard_key(), change.id(), change.retry());
    batch_->PutRetry(copy, change.shard_key(), change.id(), session, statement, change.retry(), !change.named());
  } else if (old) {
    batch_->DeleteRetry(copy, change.shard_key(), change.id(), session, statement);
  }
  return absl::OkStatus();
}

}  // namespace terrane::shard
