// Applies the entries that change the ownership. Ownership decides about them; this file adds their effects on oplog,
// clock and files.
#include <unistd.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/status.h"
#include "migration/ownership/convert.h"
#include "migration/ownership/state_records.h"
#include "shard/history/imports.h"
#include "shard/state/applier.h"
#include "storage/segment.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
using replication::ApplyResult;

namespace {

void Answer(EntryResult outcome, const v1::MoveRef& move, ApplyResult* result) {
  result->status = ToStatus(outcome, FromProto(move));
  result->value = std::move(outcome);
}
void Answer(EntryResult outcome, ApplyResult* result) {
  Answer(std::move(outcome), v1::MoveRef(), result);
}

// The copy whose documents an entry of a move or an index reads, changes or drops; nullopt: there is none.
std::optional<CopyId> CopyUsedBy(const v1::ShardEntry& entry) {
  for (const uint32_t copy :
       {entry.import_batch().copy_id(), entry.begin_range_repair().copy_id(), entry.complete().copy_id(),
        entry.end_attempt().copy_id(), entry.drop_copy().copy_id(), entry.set_indexes().copy_id(),
        entry.index_range().copy_id(), entry.keep_view().copy_id(), entry.begin_index_build().copy_id(),
        entry.take_back().copy_id(), entry.give_up_copy().copy_id()}) {
    if (copy != 0) return CopyId(copy);
  }
  return std::nullopt;
}

}  // namespace

absl::Status Applier::ApplyEntry(Position position, EntryEffects* effects, ApplyResult* result) {
  v1::ShardEntry* const entry = &effects->entry;
  if (const std::optional<CopyId> copy = entry->has_write() ? std::nullopt : CopyUsedBy(*entry))
    TERRANE_RETURN_IF_ERROR(SettleSegments(position, copy, /*only_documents=*/true));
  if (std::optional<EntryResult> refusal = ownership_.RefuseIfOfEarlierEpoch(*entry)) {
    Answer(*std::move(refusal), result);
    return absl::OkStatus();
  }
  if (RefuseIfLocked(*entry, result)) return absl::OkStatus();
  if (entry->has_release_copy() || entry->has_drop_copy() || entry->has_give_up_copy() || entry->has_settle_epoch())
    last_departure_ = position.value();
  switch (entry->entry_case()) {
    case v1::ShardEntry::kWrite:
      return effects->is_computed ? ApplyWrite(position, effects, result) : ApplyCappedWrite(position, effects, result);
    case v1::ShardEntry::kTransaction:
      return ApplyTransaction(position, effects, result);
    case v1::ShardEntry::kPrepare:
      return ApplyPrepare(position, effects, result);
    case v1::ShardEntry::kResolve:
      return ApplyResolve(position, effects);
    case v1::ShardEntry::kRefuseCommit:
      result->status = refused_commits_.Add(entry->refuse_commit().transaction(), entry->hybrid_time(), batch_.get());
      break;
    case v1::ShardEntry::kReserveTime:
      ApplyReserveTime(position, *entry);
      break;
    case v1::ShardEntry::kImportBatch:
      return ApplyImportBatch(position, entry, result);
    case v1::ShardEntry::kExpireRetries:
      return ApplyExpireRetries(position, entry, result);
    case v1::ShardEntry::kFence:
      ApplyFence(position, *entry, result);
      break;
    case v1::ShardEntry::kReleaseCopy:
      ApplyRelease(position, *entry, result);
      break;
    case v1::ShardEntry::kComplete:
      ApplyComplete(position, entry->complete(), result);
      break;
    case v1::ShardEntry::kCreateChunk:
      if (feature_level() < kVersion03Level) entry->mutable_create_chunk()->clear_replaces();
      Answer(ownership_.ApplyCreateChunk(entry->create_chunk(), position), result);
      if (entry->create_chunk().has_schema()) return SetFirstSchema(position, entry->create_chunk().schema());
      break;
    case v1::ShardEntry::kSplitBegin:
      Answer(ownership_.ApplySplitBegin(entry->split_begin(), position), result);
      break;
    case v1::ShardEntry::kSplit:
      Answer(ownership_.ApplySplit(entry->split(), position), result);
      break;
    case v1::ShardEntry::kSplitEnd:
      Answer(ownership_.ApplySplitEnd(entry->split_end(), position), result);
      break;
    case v1::ShardEntry::kPin:
      Answer(ownership_.ApplyPin(entry->pin(), position), entry->pin().move(), result);
      break;
    case v1::ShardEntry::kFenceReads:
      Answer(ownership_.ApplyFenceReads(entry->fence_reads(), position), entry->fence_reads().move(), result);
      break;
    case v1::ShardEntry::kEndAttempt:
      Answer(ownership_.ApplyEndAttempt(entry->end_attempt(), position), entry->end_attempt().move(), result);
      break;
    case v1::ShardEntry::kPrepareCopy:
      Answer(ownership_.ApplyPrepare(entry->prepare_copy(), position), entry->prepare_copy().move(), result);
      history_.SetImports(ImportsOf(ownership_, options_.shard, feature_level()));
      break;
    case v1::ShardEntry::kBeginRangeRepair:
      Answer(ownership_.ApplyBeginRepair(entry->begin_range_repair(), position), entry->begin_range_repair().move(),
             result);
      break;
    case v1::ShardEntry::kOwnCopy:
      if (ownership_.MissesComplete(entry->own_copy())) {
        return replication::NeedsCheckpoint(position, StrCat("entry ", position.value(), " of shard ", options_.shard,
                                                             ": the move of copy ", entry->own_copy().copy_id(),
                                                             " is committed, but this replica has refused to complete "
                                                             "it (K): its data differs from that of the others"));
      }
      Answer(ownership_.ApplyOwn(entry->own_copy(), position), entry->own_copy().move(), result);
      break;
    case v1::ShardEntry::kDropCopy:
      ApplyDropCopy(position, entry->drop_copy(), result);
      if (!history_.Imports().empty()) history_.SetImports(ImportsOf(ownership_, options_.shard, feature_level()));
      break;
    case v1::ShardEntry::kRecertify:
      Answer(ownership_.ApplyRecertify(entry->recertify(), position), result);
      break;
    case v1::ShardEntry::kForgetMoves:
      Answer(ownership_.ApplyForgetMoves(entry->forget_moves(), position), result);
      break;
    case v1::ShardEntry::kDropEmptyCopy:
      Answer(ownership_.ApplyDropEmpty(entry->drop_empty_copy(), position), entry->drop_empty_copy().move(), result);
      break;
    case v1::ShardEntry::kSetIndexes:
      return ApplySetIndexes(position, entry->set_indexes(), result);
    case v1::ShardEntry::kBeginIndexBuild:
      Answer(indexes_.ApplyBegin(entry->begin_index_build(), position, batch_.get()), result);
      break;
    case v1::ShardEntry::kIndexBuildStep:
      return ApplyBuildStep(position, entry->index_build_step(), result);
    case v1::ShardEntry::kRepairIndexes:
      return ApplyRepairIndexes(entry->repair_indexes());
    case v1::ShardEntry::kIndexRange:
      return ApplyIndexRange(position, entry->index_range(), result);
    case v1::ShardEntry::kEndIndexCheck:
      ApplyEndIndexCheck(position, entry->end_index_check(), result);
      break;
    case v1::ShardEntry::kKeepView:
      return ApplyKeepView(position, entry->keep_view(), result);
    case v1::ShardEntry::kReshard:
      return ApplyReshard(position, entry->mutable_reshard(), result);
    case v1::ShardEntry::kRaiseLevel:
      ApplyRaiseLevel(position, entry->raise_level(), result);
      break;
    case v1::ShardEntry::kFsyncLocks:
      fsync_locks_.Apply(entry->fsync_locks(), batch_.get());
      break;
    case v1::ShardEntry::kTakeBack:
      ApplyTakeBack(position, entry->take_back(), result);
      break;
    case v1::ShardEntry::kGiveUpCopy:
      Answer(ownership_.ApplyGiveUp(entry->give_up_copy(), position), result);
      break;
    case v1::ShardEntry::kBeginEpoch:
      Answer(ownership_.ApplyBeginEpoch(entry->begin_epoch(), position), result);
      break;
    case v1::ShardEntry::kSettleEpoch:
      return ApplySettleEpoch(position, entry->settle_epoch(), result);
    case v1::ShardEntry::kIngestSegment:  // Apply() passes it to ApplyIngest
    case v1::ShardEntry::ENTRY_NOT_SET:
      return Internal("entry ", position.value(), " must be applied by Apply() itself");
  }
  return absl::OkStatus();
}

void Applier::ApplyFence(Position position, const v1::ShardEntry& entry, ApplyResult* result) {
  const v1::FenceEntry& fence = entry.fence();
  EntryResult outcome = ownership_.ApplyFence(fence, position);
  if (outcome.outcome == Outcome::kApplied) {
    if (feature_level() >= kVersion03Level)
      ownership_.NoteCompleteTime(CopyId(fence.copy_id()), fence.range().min(), entry.hybrid_time());
    v1::OplogEntry oplog;
    oplog.set_hybrid_time(entry.hybrid_time());
    oplog.set_collection_id(fence.collection_id());
    oplog.set_copy_id(fence.copy_id());
    v1::FenceRecord* record = oplog.mutable_fence();
    *record->mutable_move() = fence.move();
    *record->mutable_range() = fence.range();
    record->set_token(fence.token());
    *record->mutable_digest() = storage::ToProto(outcome.digest);
    WriteOplog(position, oplog);
  }
  Answer(std::move(outcome), fence.move(), result);
}

void Applier::ApplyRaiseLevel(Position position, const v1::RaiseLevel& entry, ApplyResult* result) {
  if (entry.level() > feature_level()) {
    if (feature_level() < kVersion03Level && entry.level() >= kVersion03Level && !ownership_.copies().empty())
      refused_commits_.NoteUpgrade(entry_time_, batch_.get());
    indexes_.RaiseFeatureLevel(entry.level());
    SaveFeatureLevel(entry.level(), batch_.get());
    // The store has it with the next Commit(). Only proposers read this value, and a proposal made too early is refused
    // in the same way on all replicas: none of them is older than this level.
    feature_level_ = entry.level();
  }
  Answer(EntryResult{.outcome = Outcome::kApplied, .position = position, .digest = {}, .why = {}}, result);
}

void Applier::ApplyRelease(Position position, const v1::ShardEntry& entry, ApplyResult* result) {
  const v1::ReleaseCopy& release = entry.release_copy();
  EntryResult outcome = ownership_.ApplyRelease(release, position);
  if (outcome.outcome == Outcome::kApplied) {
    v1::OplogEntry oplog;
    oplog.set_hybrid_time(entry.hybrid_time());
    oplog.set_collection_id(release.collection_id());
    oplog.set_copy_id(release.copy_id());
    v1::MovedRecord* moved = oplog.mutable_moved();
    *moved->mutable_range() = release.range();
    *moved->mutable_to() = release.to();
    moved->set_complete(release.complete());
    WriteOplog(position, oplog);
  }
  Answer(std::move(outcome), release.move(), result);
}

void Applier::ApplyDropCopy(Position position, const v1::DropCopy& entry, ApplyResult* result) {
  const auto has_records = [range = FromProto(entry.range())](const OwnedChunk* chunk) {
    return chunk->range.Overlaps(range) && chunk->digest.retries.count > 0;
  };
  const bool keeps_records =
      entry.retries_until_ms() != 0 && std::ranges::any_of(ownership_.OfCopy(CopyId(entry.copy_id())), has_records);
  EntryResult outcome = ownership_.ApplyDropCopy(entry, position);
  if (outcome.outcome == Outcome::kApplied && keeps_records) dropped_records_.Add(entry, batch_.get());
  Answer(std::move(outcome), entry.move(), result);
}

void Applier::ApplyTakeBack(Position position, const v1::TakeBack& entry, ApplyResult* result) {
  EntryResult outcome = ownership_.ApplyTakeBack(entry, position);
  const OwnedChunk* const chunk = ownership_.Find(CopyId(entry.copy_id()), FromProto(entry.range()));
  // The step is repeated before a chunk opens, because a command may have loaded or deleted documents since.
  if (outcome.ok() && chunk != nullptr && chunk->IsHidden() && chunk->token == Token(entry.token())) {
    history_.NoteArrival(CollectionId(entry.collection_id()), FromProto(entry.range()), entry_time_, std::nullopt);
    history_.SetImports(ImportsOf(ownership_, options_.shard, feature_level()));
  }
  Answer(std::move(outcome), result);
}

absl::Status Applier::ApplySettleEpoch(Position position, const v1::SettleEpoch& entry, ApplyResult* result) {
  TERRANE_RETURN_IF_ERROR(SettleSegments(position, std::nullopt));
  Answer(ownership_.ApplySettleEpoch(entry, position), result);
  history_.SetImports(ImportsOf(ownership_, options_.shard, feature_level()));
  return absl::OkStatus();
}

void Applier::NoteArrival(const v1::CompleteEntry& entry) {
  const OwnedChunk& chunk = *ownership_.FindImport(CopyId(entry.copy_id()), MigrationId(entry.move().migration_id()));
  if (chunk.import && chunk.import->source == options_.shard) return;
  std::optional<Arrivals::Source> source;
  if (chunk.import && feature_level() >= kPrepareLevel) {
    source = Arrivals::Source{chunk.import->source, chunk.import->source_copy, Position(entry.fence()),
                              feature_level() >= kVersion03Level};
  }
  history_.NoteArrival(chunk.collection, chunk.range, entry_time_, std::move(source));
}

void Applier::ApplyComplete(Position position, const v1::CompleteEntry& entry, ApplyResult* result) {
  EntryResult outcome = ownership_.ApplyComplete(entry, position);
  if (outcome.outcome == Outcome::kApplied) NoteArrival(entry);
  // The leader has taken over the source's time before it proposed K (ImportTail), so the entry's own time is later. An
  // older leader has not.
  if (outcome.outcome == Outcome::kApplied) hybrid_->ObserveForeign(entry.source_hybrid_time());
  Answer(std::move(outcome), entry.move(), result);
}

absl::Status Applier::IngestFiles(Position position, CopyId copy, std::span<const storage::SegmentFile> files) {
  absl::Status status = store_->Ingest(files);
  if (options_.provide_files && (absl::IsNotFound(status) || absl::IsDataLoss(status))) {
    status = options_.provide_files(copy, files);
    if (absl::IsNotFound(status)) {
      return replication::NeedsCheckpoint(
          position, StrCat("entry ", position.value(), " of shard ", options_.shard, ": ", MessageOf(status)));
    }
    if (status.ok()) status = store_->Ingest(files);
  }
  return Annotate(status, StrCat("while ingesting the segment of entry ", position.value()));
}

absl::Status Applier::SettleSegments(Position position, std::optional<CopyId> copy, bool only_documents) {
  return pending_segments_.Settle(copy, only_documents, std::bind_front(&Applier::IngestFiles, this, position),
                                  batch_.get());
}

absl::Status Applier::AddFiles(Position position, const v1::IngestSegment& segment) {
  std::vector<std::string> names;
  for (const v1::SegmentFile& file : segment.files()) names.push_back(file.name());
  // This replica must fetch a missing file now, because its peers keep theirs only until it has applied the entry.
  const auto is_here = [this](const std::string& name) { return access(store_->SegmentPath(name).c_str(), R_OK) == 0; };
  if (AddsInBackground() && std::ranges::all_of(names, is_here)) {
    pending_segments_.Add(segment, options_.provide_files, batch_.get());
  } else {
    TERRANE_RETURN_IF_ERROR(IngestFiles(position, CopyId(segment.copy_id()), FilesOf(segment)));
  }
  batch_->MarkIngested(names);
  return absl::OkStatus();
}

absl::Status Applier::ApplyKeepView(Position position, const v1::KeepView& entry, ApplyResult* result) {
  TERRANE_RETURN_IF_ERROR(Commit(position));
  const CopyId copy(entry.copy_id());
  absl::StatusOr<std::shared_ptr<const storage::ReadView>> view = store_->View(copy);
  // The copy has been dropped, and a view without it says so.
  kept_views_.Keep(copy, view.ok() ? *std::move(view) : store_->View());
  Answer(EntryResult{.outcome = Outcome::kApplied, .position = position, .digest = {}, .why = {}}, result);
  return absl::OkStatus();
}

absl::Status Applier::ApplyIngest(Position position, const v1::ShardEntry& entry, ApplyResult* result) {
  const v1::IngestSegment& ingest = entry.ingest_segment();
  EntryResult outcome = ownership_.CheckIngest(ingest);
  if (outcome.outcome == Outcome::kApplied) {
    if (!ingest.files().empty()) {
      TERRANE_RETURN_IF_ERROR(AddFiles(position, ingest));
      // Usually indexes are built after the last segment.
      indexes_.StartAgain(CopyId(ingest.copy_id()), batch_.get());
    }
    outcome = ownership_.ApplyIngest(ingest, position);
    v1::OplogEntry oplog;
    oplog.set_hybrid_time(entry.hybrid_time());
    oplog.set_copy_id(ingest.copy_id());
    oplog.set_origin(ingest.move().migration_id());
    *oplog.mutable_ingest() = ingest;
    WriteOplog(position, oplog);
  }
  Answer(std::move(outcome), ingest.move(), result);
  return absl::OkStatus();
}

absl::Status Applier::ApplyRestoredSegment(Position position, const v1::ShardEntry& entry, ApplyResult* result) {
  const v1::IngestSegment& ingest = entry.ingest_segment();
  const CopyId copy(ingest.copy_id());
  EntryResult outcome = ownership_.CheckRestoredSegment(ingest);
  if (const IndexesOfCopy* const schema = indexes_.Find(copy); schema != nullptr && !schema->indexes.empty())
    outcome = {.outcome = Outcome::kConflict, .position = {}, .digest = {}, .why = "the collection has got an index"};
  if (outcome.outcome == Outcome::kApplied) {
    // Not in the background, because requests may read and write this chunk at once.
    TERRANE_RETURN_IF_ERROR(IngestFiles(position, copy, FilesOf(ingest)));
    std::vector<std::string> names;
    for (const v1::SegmentFile& file : ingest.files()) names.push_back(file.name());
    batch_->MarkIngested(names);
    OwnedChunk* const chunk = ownership_.At(copy, ingest.range().min());
    ownership_.Replace(chunk, ingest.range().min(), {}, storage::FromProto(ingest.digest()));
    v1::OplogEntry oplog;
    oplog.set_hybrid_time(entry.hybrid_time());
    oplog.set_collection_id(chunk->collection.value());
    oplog.set_copy_id(ingest.copy_id());
    *oplog.mutable_ingest() = ingest;
    WriteOplog(position, oplog);
  }
  Answer(std::move(outcome), result);
  return absl::OkStatus();
}

void Applier::ApplyReserveTime(Position position, const v1::ShardEntry& entry) {
  const v1::ReserveTime& reserve = entry.reserve_time();
  hybrid_time_ = std::max(hybrid_time_, reserve.until());
  if (!reserve.has_history_ms()) history_.TurnOn(entry_time_, kTransactionLifetime);
  if (reserve.history_ms() != 0) history_.TurnOn(entry_time_, std::chrono::milliseconds(reserve.history_ms()));
  // The oldest entry of the oplog tells change streams how far back it is complete, also if no client writes.
  v1::OplogEntry mark;
  mark.set_hybrid_time(entry.hybrid_time());
  WriteOplog(position, mark);
}

}  // namespace terrane::shard
