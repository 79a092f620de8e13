// Applies the entries of transactions over several shards, and refuses what would pass their locks.
//
// A prepared transaction must be able to commit. So its chunks are not fenced or dropped, and no other write changes its
// documents or takes its unique values.
#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "migration/ownership/convert.h"
#include "migration/ownership/ownership_result.h"
#include "net/rpc/transaction_errors.h"
#include "shard/state/applier.h"
#include "shard/state/late_resolves.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
using replication::ApplyResult;

namespace {

void AddUniqueValues(const IndexesOfCopy& indexes, const v1::WriteEntry& part, v1::PreparedRecord* record) {
  for (const CopyIndex& index : indexes.indexes) {
    if (!index.ChecksUnique()) continue;
    for (const v1::Change& change : part.changes()) {
      if (change.document().empty()) continue;
      const auto entries = index.key->EntriesOf(change.document());
      if (!entries.ok()) continue;  // then the index fails
      for (const std::string& values : entries->values)
        record->add_unique_values(UniqueValueName(CopyId(part.copy_id()), index.id(), values));
    }
  }
}

}  // namespace

absl::Status Applier::ApplyPrepare(Position position, EntryEffects* effects, ApplyResult* result) {
  v1::ShardEntry* const entry = &effects->entry;
  const v1::PrepareEntry& prepare = entry->prepare();
  if (const auto before = FindPrepared(prepared_.list(), [&](const Prepared& one) { return one.IsPiece(prepare); })) {
    result->value = before->time();
    return absl::OkStatus();
  }
  TERRANE_RETURN_IF_ERROR(AdmitParts(position, prepare.parts(), *effects, result));
  if (!result->status.ok()) return absl::OkStatus();
  v1::PreparedRecord record;
  for (const v1::WriteEntry& part : prepare.parts()) {
    if (const IndexesOfCopy* indexes = indexes_.Find(CopyId(part.copy_id()))) AddUniqueValues(*indexes, part, &record);
  }
  std::sort(record.mutable_unique_values()->begin(), record.mutable_unique_values()->end());
  for (const UniqueCheck& check : effects->unique)
    record.mutable_holders()->Add(check.holders.begin(), check.holders.end());
  record.set_time(entry->hybrid_time());
  record.mutable_entry()->Swap(entry->mutable_prepare());
  auto piece = std::make_shared<const Prepared>(std::move(record));
  if (piece->entry().piece() > 0 && !piece->entry().more_follow()) result->status = CheckPieces(*piece);
  if (!result->status.ok()) return absl::OkStatus();
  prepared_.Add(std::move(piece), batch_.get());
  result->value = entry->hybrid_time();
  return absl::OkStatus();
}

absl::Status Applier::CheckPieces(const Prepared& last) const {
  std::vector<const Prepared*> pieces = {&last};
  for (const SharedPrepared& one : prepared_.list()) {
    if (one->Is(last.entry().attempt())) pieces.push_back(one.get());
  }
  if (pieces.size() != last.entry().piece() + 1)
    return rpc::SnapshotUnavailable("the commit took so long that a shard has given up waiting for it");
  const auto is_changed = [&pieces](LatchName holder) {
    return std::ranges::any_of(pieces, [holder](const Prepared* piece) { return piece->Locks(holder); });
  };
  for (const Prepared* const piece : pieces) {
    if (!std::ranges::all_of(piece->record().holders(), is_changed))
      return rpc::WriteConflict("another document has taken a value of a unique index");
  }
  return absl::OkStatus();
}

absl::Status Applier::ApplyResolve(Position position, EntryEffects* effects) {
  const v1::ShardEntry& entry = effects->entry;
  const SharedPrepared prepared = prepared_.Remove(entry.resolve().attempt(), batch_.get());
  if (prepared == nullptr || entry.resolve().commit_time() == 0) return absl::OkStatus();
  v1::OplogEntry oplog;
  oplog.set_hybrid_time(entry.hybrid_time());
  oplog.set_commit_time(entry.resolve().commit_time());
  *oplog.mutable_parts() = prepared->entry().parts();
  std::vector<ChangeEffect> all;
  for (v1::WriteEntry& part : *oplog.mutable_parts()) {
    recent_changes_.Note(part.collection_id(), std::max(entry_time_, oplog.commit_time()));
    const auto is_dropped = [&](const v1::Change& change) {
      return ownership_.At(CopyId(part.copy_id()), change.shard_key()) == nullptr;
    };
    auto& changes = *part.mutable_changes();
    changes.erase(std::remove_if(changes.begin(), changes.end(), is_dropped), changes.end());
    for (v1::Change& change : changes)
      all.push_back({.copy = CopyId(part.copy_id()), .change = &change, .note = oplog.add_notes()});
  }
  TERRANE_RETURN_IF_ERROR(ComputeNow(position, all));
  AddUniqueNames(indexes_, all, &effects->names);
  const EntryTimes times = EntryTimes::OfCommit(oplog.commit_time(), oplog.parts());
  TERRANE_RETURN_IF_ERROR(RecordHistory(all, times));
  WriteChanges(all);
  for (const ChangeEffect& effect : all) {
    effects->names.push_back(effect.name);
    ClearHints(effect.change);
  }
  WriteOplog(position, oplog);
  if (!IsLate(prepared->time(), entry.hybrid_time())) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(v1::LateResolves late, ParseLateResolves(batch_->GetState(kLateResolvesRecord)));
  auto& entries = *late.mutable_entries();
  const auto is_kept = [first = store_->FirstOplogPosition().value()](const auto& one) {
    return one.position() >= first;
  };
  entries.erase(entries.begin(), std::find_if(entries.begin(), entries.end(), is_kept));
  v1::LateResolves::Late& added = *entries.Add();
  added.set_commit_time(oplog.commit_time());
  added.set_position(position.value());
  added.set_longest_delay(static_cast<uint32_t>(times.span));
  batch_->PutState(kLateResolvesRecord, late.SerializeAsString());
  return absl::OkStatus();
}

uint64_t Applier::PreparedSince(uint64_t entry_time) const {
  for (const SharedPrepared& prepared : prepared_.list()) {
    if (!IsLate(prepared->time(), entry_time)) return prepared->time();
  }
  return 0;
}

// The leader has looked under the latches already.
absl::Status Applier::CheckNotLocked(const v1::WriteEntry& write) const {
  if (prepared_.list().empty()) return absl::OkStatus();
  for (const v1::Change& change : write.changes()) {
    if (!WritesDocument(change)) continue;
    const LatchName document = DocumentLatch(CopyId(write.copy_id()), change.shard_key(), change.id());
    if (FindPrepared(prepared_.list(), [document](const Prepared& one) { return one.Locks(document); }))
      return rpc::DocumentLocked();
  }
  return absl::OkStatus();
}

absl::Status Applier::CheckNotTaken(const UniqueCheck& check) const {
  if (prepared_.list().empty()) return absl::OkStatus();
  for (const std::string& name : check.values) {
    if (FindPrepared(prepared_.list(), [&name](const Prepared& one) { return one.Takes(name); }))
      return rpc::DocumentLocked();
  }
  return absl::OkStatus();
}

bool Applier::RefuseIfLocked(const v1::ShardEntry& entry, ApplyResult* result) const {
  if (prepared_.list().empty()) return false;
  const MoveRef move = FromProto(entry.has_fence()     ? entry.fence().move()
                                 : entry.has_reshard() ? entry.reshard().move()
                                                       : entry.drop_empty_copy().move());
  const std::vector<CopyRange> chunks = ChunksClosedBy(entry);
  const auto locks = [&chunks](const Prepared& one) { return one.LocksIn(chunks); };
  const bool is_late = !entry.has_drop_copy() && !entry.has_give_up_copy() && ownership_.IsDead(move);
  if (chunks.empty() || is_late || FindPrepared(prepared_.list(), locks) == nullptr) return false;
  EntryResult refusal = Refuse(entry.has_drop_empty_copy() ? Outcome::kNotEmpty : Outcome::kLocked,
                               "a transaction over several shards has locked a document of the chunk");
  result->status = ToStatus(refusal, move);
  result->value = std::move(refusal);
  return true;
}

}  // namespace terrane::shard
