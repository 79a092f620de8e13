// Applies the entries that change documents and retry records.
#include <algorithm>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "migration/ownership/convert.h"
#include "migration/ownership/session_marks.h"
#include "shard/state/applier.h"
#include "shard/state/name_fence.h"
#include "shard/state/write_gate.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
using replication::ApplyResult;
namespace {

absl::Status CheckNameAndGate(const IndexesOfCopy* copy, const v1::WriteEntry& write) {
  TERRANE_RETURN_IF_ERROR(CheckNameFence(NameRevisionOf(copy), write.name_revision()));
  return CheckWriteGate(copy, write.writer());
}

}  // namespace

absl::Status Applier::ErrorOfEffects(Position position, const absl::Status& problem) const {
  if (problem.ok()) return problem;
  const std::string entry = StrCat("entry ", position.value(), " of shard ", options_.shard);
  // The leader has read the documents under their latches, so each replica must have the same ones.
  if (absl::IsAborted(problem))
    return replication::NeedsCheckpoint(position, StrCat(entry, " changes a document that differs on this replica"));
  return Annotate(problem, entry);
}

absl::Status Applier::AdmitPart(Position position, const v1::WriteEntry& write, const EntryEffects& effects,
                                size_t part, ApplyResult* result) {
  keys_.clear();
  for (const v1::Change& change : write.changes()) keys_.push_back(change.shard_key());
  const Verdict verdict = ownership_.AdmitWrite(
      {CollectionId(write.collection_id()), CopyId(write.copy_id()), Token(write.token())}, keys_);
  if (!verdict.serves()) {
    result->status = ToStatus(verdict, options_.shard);
    return absl::OkStatus();
  }
  TERRANE_RETURN_IF_ERROR(ErrorOfEffects(position, effects.problem));
  result->status = CheckNotLocked(write);
  if (result->status.ok()) result->status = CheckNotTaken(effects.unique[part]);
  if (result->status.ok()) result->status = effects.unique[part].refusal;
  return absl::OkStatus();
}

absl::Status Applier::AdmitWrite(Position position, const EntryEffects& effects, ApplyResult* result) {
  const v1::WriteEntry& write = effects.entry.write();
  TERRANE_RETURN_IF_ERROR(AdmitPart(position, write, effects, 0, result));
  if (result->status.ok() || absl::IsAlreadyExists(result->status)) {
    absl::Status passes = CheckNameAndGate(indexes_.Find(CopyId(write.copy_id())), write);
    if (!passes.ok()) result->status = std::move(passes);
  }
  return absl::OkStatus();
}

absl::Status Applier::AdmitParts(Position position, const google::protobuf::RepeatedPtrField<v1::WriteEntry>& parts,
                                 const EntryEffects& effects, ApplyResult* result) {
  size_t number = 0;
  for (const v1::WriteEntry& part : parts) {
    TERRANE_RETURN_IF_ERROR(AdmitPart(position, part, effects, number++, result));
    // A closed or renamed collection still stores that a transaction is aborted.
    if (result->status.ok() && std::ranges::any_of(part.changes(), WritesDocument))
      result->status = CheckNameAndGate(indexes_.Find(CopyId(part.copy_id())), part);
    if (!result->status.ok()) return absl::OkStatus();
  }
  return absl::OkStatus();
}

absl::Status Applier::ApplyTransaction(Position position, EntryEffects* effects, ApplyResult* result) {
  const v1::ShardEntry& entry = effects->entry;
  TERRANE_RETURN_IF_ERROR(AdmitParts(position, entry.transaction().parts(), *effects, result));
  if (!result->status.ok()) return absl::OkStatus();
  if (entry.transaction().has_prepared()) result->value = entry.hybrid_time();
  return WriteEntryEffects(position, effects);
}

absl::Status Applier::ApplyWrite(Position position, EntryEffects* effects, ApplyResult* result) {
  TERRANE_RETURN_IF_ERROR(AdmitWrite(position, *effects, result));
  return result->status.ok() ? WriteEntryEffects(position, effects) : absl::OkStatus();
}

absl::Status Applier::WriteEntryEffects(Position position, EntryEffects* effects) {
  EntryTimes times = EntryTimes::Of(0, effects->entry);
  times.first = entry_time_ - times.span;
  TERRANE_RETURN_IF_ERROR(RecordHistory(effects->changes, times));
  WriteChanges(effects->changes);
  WriteOplog(position, effects->entry.hybrid_time(), &effects->oplog, effects->oplog_subject);
  return absl::OkStatus();
}

absl::Status Applier::ApplyImportBatch(Position position, v1::ShardEntry* entry, ApplyResult* result) {
  v1::ImportBatch* import = entry->mutable_import_batch();
  EntryResult outcome = ownership_.CheckImportBatch(*import);
  outcome.position = position;
  if (outcome.outcome == Outcome::kApplied) {
    const CopyId copy(import->copy_id());
    const OwnedChunk* chunk = nullptr;
    std::vector<ChangeEffect> changes;
    for (v1::Change& change : *import->mutable_changes()) {
      if (chunk == nullptr) chunk = std::as_const(ownership_).At(copy, change.shard_key());
      const Import& state = *chunk->import;
      // This range is being copied again as of open_position. No batch of the source's oplog may go beyond that
      // position, so its changes to the range are older than the new data (trap T14).
      const bool in_open_range = import->repair_position() == 0 && state.open_position.value() != 0 &&
                                 state.open_range.Contains(change.shard_key());
      if (in_open_range) continue;
      change.clear_added();  // sources of newer versions do not send it
      changes.push_back({.copy = copy, .change = &change});
    }
    v1::OplogEntry oplog;
    if (chunk != nullptr) oplog.set_collection_id(chunk->collection.value());
    TERRANE_RETURN_IF_ERROR(ComputeNow(position, changes));
    WriteChanges(changes);
    NewMarks marks;
    for (const ChangeEffect& effect : changes) {
      marks.AddIfEnded(*effect.change, effect.session, effect.statement);
      // Change streams leave these changes out, and a later move begins after them. Only a LongScan reads them, for the
      // names of the records.
      if (!effect.change->document().empty() && feature_level() >= kVersion02Level)
        effect.change->set_document(document::Builder().Finish());
      oplog.add_changes()->Swap(effect.change);
    }
    TERRANE_RETURN_IF_ERROR(marks.Store(batch_.get()));
    if (oplog.changes_size() > 0) {
      oplog.set_hybrid_time(entry->hybrid_time());
      oplog.set_copy_id(import->copy_id());
      oplog.set_origin(import->move().migration_id());
      WriteOplog(position, oplog);
    }
    ownership_.FinishImportBatch(*import);
    hybrid_->ObserveForeign(import->hybrid_time());
    for (const v1::KeyChangeRecord& record : import->key_changes()) NoteKeyChange(record);
  }
  result->status = ToStatus(outcome, FromProto(import->move()));
  result->value = std::move(outcome);
  return absl::OkStatus();
}

absl::Status Applier::ComputeNow(Position position, std::span<ChangeEffect> changes) {
  const EffectSource source = Source();
  const bool is_worth_a_thread = changes.size() > EffectSource::kChangesInAPiece || source.is_disk_slow;
  absl::Status problem;
  HandOverWork(is_worth_a_thread ? source.helpers : nullptr, 1, 1, [&](size_t) {
    const document::WorkScope stored(document::WorkKind::kStored);
    problem = ComputeEffects(source, changes);
  });
  return ErrorOfEffects(position, problem);
}

absl::Status Applier::RecordHistory(std::span<ChangeEffect> changes, EntryTimes times) {
  absl::flat_hash_map<std::pair<uint32_t, DocumentPlace>, size_t> last_changes(changes.size() == 1 ? 0
                                                                                                   : changes.size());
  const OwnedChunk* chunk = nullptr;
  for (size_t i = 0; i < changes.size(); ++i) {
    ChangeEffect& effect = changes[i];
    const v1::Change& change = *effect.change;
    if (!WritesDocument(change)) continue;
    const DocumentPlace place(change.shard_key(), change.id());
    const size_t earlier =
        changes.size() == 1 ? i
                            : std::exchange(last_changes.try_emplace({effect.copy.value(), place}, i).first->second, i);
    const uint64_t time = times.OfChange(i, change);
    if (earlier != i && times.OfChange(earlier, *changes[earlier].change) == time) continue;
    if (effect.had_document && !effect.old && earlier != i) {
      effect.old = changes[earlier].change->document();
    } else if (effect.had_document && !effect.old) {
      TERRANE_ASSIGN_OR_RETURN(effect.old, batch_->GetDocument(effect.copy, place.first, place.second));
    }
    if (chunk == nullptr || chunk->copy != effect.copy) chunk = std::as_const(ownership_).At(effect.copy, place.first);
    if (!change.moved_to().empty() && effect.had_document) {
      v1::KeyChangeRecord record;
      record.set_collection_id(chunk->collection.value());
      record.set_from_key(change.shard_key());
      record.set_to_key(change.moved_to());
      record.set_id(change.id());
      record.set_time(time);
      NoteKeyChange(record);
    }
    history_.Record({chunk->collection, change.shard_key(), change.id(), time, std::move(effect.old).value_or("")},
                    entry_time_);
  }
  return absl::OkStatus();
}

void Applier::NoteKeyChange(const v1::KeyChangeRecord& record) {
  key_changes_.Add(record, std::max(entry_time_, HybridSpan(hybrid_->Present())), batch_.get());
}

void Applier::WriteChanges(std::span<const ChangeEffect> changes) {
  OwnedChunk* chunk = nullptr;
  for (const ChangeEffect& effect : changes) {
    const CopyId copy = effect.copy;
    const v1::Change& change = *effect.change;
    const std::string& shard_key = change.shard_key();
    if (change.deleted()) {
      if (effect.had_document) batch_->DeleteDocument(copy, shard_key, change.id());
    } else if (!change.document().empty()) {
      batch_->PutDocument(copy, shard_key, change.id(), change.document());
    }
    indexes_.Edit(copy, {shard_key, change.id()}, effect.edits, batch_.get());
    if (change.retry_removed()) {
      if (effect.had_retry) batch_->DeleteRetry(copy, shard_key, change.id(), effect.session, effect.statement);
    } else if (!change.retry().empty()) {
      batch_->PutRetry(copy, shard_key, change.id(), effect.session, effect.statement, change.retry(), !change.named());
    }
    if (chunk == nullptr || chunk->copy != copy || !chunk->range.Contains(shard_key))
      chunk = ownership_.At(copy, shard_key);
    ownership_.Replace(chunk, shard_key, {}, effect.difference);
  }
}

void Applier::WriteOplog(Position position, const v1::OplogEntry& entry) {
  std::string bytes = entry.SerializeAsString();
  WriteOplog(position, entry.hybrid_time(), &bytes, /*subject=*/0);
}

void Applier::WriteOplog(Position position, uint64_t hybrid_time, std::string* entry, uint64_t subject) {
  if (const uint64_t since = PreparedSince(hybrid_time); since != 0) {
    v1::OplogEntry rest;
    rest.set_prepared_since(since);
    rest.AppendToString(entry);
  }
  batch_->PutOplog(position, *entry, subject);
}

}  // namespace terrane::shard
