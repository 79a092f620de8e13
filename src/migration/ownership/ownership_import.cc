// For the target of a move: its copy, from PrepareCopy to OwnCopy.
#include <algorithm>
#include <utility>

#include "migration/ownership/convert.h"
#include "migration/ownership/ownership.h"
#include "migration/ownership/ownership_result.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

// Why an entry of an import may not take effect on this copy; nullopt if it may.
std::optional<EntryResult> RefuseImport(const OwnedChunk* chunk, CopyId copy, const MoveRef& move) {
  if (chunk == nullptr) return Refuse(Outcome::kNoSuchChunk, StrCat("copy ", copy.value(), " is not prepared here"));
  if (chunk->move.id != move.id) {
    return Refuse(Outcome::kConflict, StrCat("copy ", copy.value(), " belongs to move ", chunk->move.id.value()));
  }
  // A copy that is complete or owned accepts no entries of its import.
  if (chunk->state != ChunkState::kImporting) return RefuseState(*chunk);
  return std::nullopt;
}

// From feature level 12 on, a tiny chunk arrives without files: as the only batch of a repair of its whole range.
bool BringsWholeChunk(const v1::ImportBatch& entry, const OwnedChunk& chunk) {
  return chunk.import->segments.empty() && entry.repair_last() && FromProto(entry.repair_range()) == chunk.range;
}

// Replaces the segments, or parts of segments, that lie in the range of `replacement`.
void PutSegment(std::vector<ImportedSegment>* segments, const ImportedSegment& replacement) {
  std::vector<ImportedSegment> result;
  for (ImportedSegment& segment : *segments) {
    if (!segment.range.Overlaps(replacement.range)) {
      result.push_back(std::move(segment));
      continue;
    }
    if (segment.range.min < replacement.range.min) {
      ImportedSegment left = segment;
      left.range.max = replacement.range.min;
      result.push_back(std::move(left));
    }
    if (replacement.range.max && (!segment.range.max || *segment.range.max > *replacement.range.max)) {
      ImportedSegment right = segment;
      right.range.min = *replacement.range.max;
      result.push_back(std::move(right));
    }
  }
  result.push_back(replacement);
  std::sort(result.begin(), result.end(), [](const auto& a, const auto& b) { return a.range.min < b.range.min; });
  *segments = std::move(result);
}

}  // namespace

EntryResult Ownership::ApplyPrepare(const v1::PrepareCopy& entry, Position position) {
  const MoveRef move = FromProto(entry.move());
  if (IsDead(move)) return RefuseDead(move);
  if (entry.standby()) return PrepareStandby(entry, position);
  const CopyId copy(entry.copy_id());
  // The moves of a merge or batch fill one copy. A segment makes the copy's indexes begin again, so none serves by now.
  const auto is_partner = [&](const OwnedChunk* other) {
    return other->state == ChunkState::kImporting && other->move.id != move.id &&
           !other->range.Overlaps(FromProto(entry.range()));
  };
  if (copies_.contains(copy) && !(entry.shared() && std::ranges::all_of(OfCopy(copy), is_partner))) {
    OwnedChunk* chunk = MutableImport(copy, move.id);
    if (chunk == nullptr) chunk = &copies_[copy].begin()->second;
    if (chunk->move.id != move.id) {
      return Refuse(Outcome::kConflict, StrCat("copy ", copy.value(), " is in use by move ", chunk->move.id.value()));
    }
    if (chunk->state == ChunkState::kImporting && chunk->move.attempt < move.attempt) {
      chunk->move = move;
      chunk->token = std::max(chunk->token, Token(entry.token()));
      structure_changed_ = true;
    }
    return Done(Outcome::kAlready, position);
  }
  if (copy.value() == 0 || entry.pin() == 0 || FromProto(entry.range()).Empty()) {
    return Refuse(Outcome::kWrongState,
                  "to prepare a copy, name its id, its range and the position of the source's pin");
  }
  OwnedChunk chunk;
  chunk.collection = CollectionId(entry.collection_id());
  chunk.epoch = entry.epoch();
  chunk.range = FromProto(entry.range());
  chunk.copy = copy;
  chunk.token = Token(entry.token());
  chunk.state = ChunkState::kImporting;
  chunk.move = move;
  chunk.collection_name = entry.collection();
  chunk.shard_key = entry.shard_key();
  if (entry.leased()) {
    chunk.old_shard = entry.source();
    chunk.leased_by = move.id;
  }
  chunk.import.emplace();
  chunk.import->source = entry.source();
  chunk.import->source_copy = CopyId(entry.source_copy());
  chunk.import->pin = Position(entry.pin());
  Insert(std::move(chunk));
  return Done(Outcome::kApplied, position);
}

// Nothing has changed the released copy since F, and K has shown that the new owner's copy was equal to it then.
EntryResult Ownership::PrepareStandby(const v1::PrepareCopy& entry, Position position) {
  const MoveRef move = FromProto(entry.move());
  const CopyId copy(entry.copy_id());
  if (FindImport(copy, move.id) != nullptr) return Done(Outcome::kAlready, position);
  const KeyRange range = FromProto(entry.range());
  OwnedChunk* chunk = FindExact(copy, range);
  if (chunk == nullptr) return RefuseUnknown(copy, range);
  if (chunk->state != ChunkState::kReleased) return RefuseState(*chunk);
  if (chunk->moved_to.copy_id() != entry.source_copy() || entry.pin() == 0 || chunk->move.id > move.id) {
    return Refuse(Outcome::kConflict, StrCat("copy ", copy.value(), " was not released to copy ", entry.source_copy(),
                                             " by an earlier move"));
  }
  chunk->state = ChunkState::kImporting;
  chunk->token = std::max(chunk->token, Token(entry.token()));
  chunk->move = move;
  chunk->fence = {};
  chunk->old_shard.clear();
  Import& import = chunk->import.emplace();
  import.source = entry.source();
  import.source_copy = CopyId(entry.source_copy());
  import.pin = import.highest_segment_position = Position(entry.pin());
  import.segments.push_back({.range = range, .position = import.pin});
  created_.insert(chunk->collection);
  structure_changed_ = true;
  Touch(*chunk);
  return Done(Outcome::kApplied, position);
}

EntryResult Ownership::CheckIngest(const v1::IngestSegment& entry) const {
  const MoveRef move = FromProto(entry.move());
  if (IsDead(move)) return RefuseDead(move);
  const OwnedChunk* chunk = ImportOrOther(CopyId(entry.copy_id()), move.id);
  if (auto refused = RefuseImport(chunk, CopyId(entry.copy_id()), move)) return *refused;
  const KeyRange range = FromProto(entry.range());
  const Position reflects(entry.source_position());
  if (range.Empty() || !chunk->range.Contains(range)) {
    return Refuse(Outcome::kConflict, StrCat("segment ", range.ToString(), " is not in ", chunk->range.ToString()));
  }
  for (const ImportedSegment& segment : chunk->import->segments) {
    if (segment.range == range) return Done(Outcome::kAlready, {});
    if (segment.range.Overlaps(range)) {
      return Refuse(Outcome::kConflict, StrCat("segment ", range.ToString(), " overlaps ", segment.range.ToString()));
    }
  }
  // The replica that sent the segment lagged behind the pin. The target reads the oplog only from the pin on, so the
  // changes in between would be missing (trap T58).
  if (reflects < chunk->import->pin) {
    return Refuse(Outcome::kTooOld, StrCat("the segment reflects position ", reflects.value(), ", the pin is at ",
                                           chunk->import->pin.value()));
  }
  // Documents whose deletion was already applied from the oplog would return (trap T57).
  if (reflects < chunk->import->cursor) {
    return Refuse(Outcome::kTooOld, StrCat("the segment reflects position ", reflects.value(), ", the cursor is at ",
                                           chunk->import->cursor.value()));
  }
  return Done(Outcome::kApplied, {});
}

EntryResult Ownership::CheckRestoredSegment(const v1::IngestSegment& entry) const {
  const KeyRange range = FromProto(entry.range());
  const OwnedChunk* const chunk = Find(CopyId(entry.copy_id()), range);
  if (chunk == nullptr) return RefuseUnknown(CopyId(entry.copy_id()), range);
  if (chunk->state != ChunkState::kOwned) return RefuseState(*chunk);
  // Both count on seeing each change.
  if (chunk->move.id.value() != 0 || chunk->side) return Refuse(Outcome::kConflict, "the chunk moves or splits");
  if (chunk->digest.documents != storage::FromProto(entry.restored_after()))
    return Refuse(Outcome::kConflict, "the documents of the chunk have changed");
  return Done(Outcome::kApplied, {});
}

EntryResult Ownership::ApplyIngest(const v1::IngestSegment& entry, Position position) {
  EntryResult result = CheckIngest(entry);
  result.position = position;
  if (result.outcome != Outcome::kApplied) return result;
  OwnedChunk* chunk = MutableImport(CopyId(entry.copy_id()), MigrationId(entry.move().migration_id()));
  const ChunkDigest digest = storage::FromProto(entry.digest());
  int64_t bytes = 0;
  for (const v1::SegmentFile& file : entry.files()) bytes += file.bytes();
  PutSegment(&chunk->import->segments, {.range = FromProto(entry.range()),
                                        .position = Position(entry.source_position()),
                                        .bytes = bytes,
                                        .documents = digest.documents.count});
  chunk->import->highest_segment_position =
      std::max(chunk->import->highest_segment_position, Position(entry.source_position()));
  chunk->digest += digest;
  Touch(*chunk);
  structure_changed_ = true;
  return result;
}

EntryResult Ownership::CheckImportBatch(const v1::ImportBatch& entry) const {
  const MoveRef move = FromProto(entry.move());
  if (IsDead(move)) return RefuseDead(move);
  const OwnedChunk* chunk = ImportOrOther(CopyId(entry.copy_id()), move.id);
  if (auto refused = RefuseImport(chunk, CopyId(entry.copy_id()), move)) return *refused;
  const Import& import = *chunk->import;
  const bool repair = entry.repair_position() != 0;
  const KeyRange bounds = repair ? FromProto(entry.repair_range()) : chunk->range;
  for (const v1::Change& change : entry.changes()) {
    if (!bounds.Contains(change.shard_key())) {
      return Refuse(Outcome::kConflict, StrCat("a change lies outside ", bounds.ToString()));
    }
  }
  if (repair && BringsWholeChunk(entry, *chunk)) {
    if (Position(entry.repair_position()) >= import.pin) return Done(Outcome::kApplied, {});
    return Refuse(Outcome::kTooOld, StrCat("the chunk reflects position ", entry.repair_position(), ", the pin is at ",
                                           import.pin.value()));
  }
  if (repair) {
    if (import.open_position != Position(entry.repair_position()) || import.open_range != bounds) {
      return Refuse(Outcome::kConflict, StrCat("range ", bounds.ToString(),
                                               " is not being copied again as of position ", entry.repair_position()));
    }
    return Done(Outcome::kApplied, {});
  }
  if (!import.Covers(chunk->range))
    return Refuse(Outcome::kIncomplete, "segments are missing, so the oplog cannot be applied yet");
  if (Position(entry.to_position()) <= import.Cursor()) return Done(Outcome::kAlready, {});
  if (Position(entry.from_position()) != import.Cursor()) {
    return Refuse(Outcome::kHole, StrCat("the batch begins after position ", entry.from_position(),
                                         ", but the cursor is at ", import.Cursor().value()));
  }
  if (import.open_position.value() != 0 && Position(entry.to_position()) > import.open_position) {
    return Refuse(Outcome::kIncomplete,
                  StrCat("range ", import.open_range.ToString(), " is being copied again as of position ",
                         import.open_position.value(), "; the oplog is not applied further until that is done"));
  }
  return Done(Outcome::kApplied, {});
}

void Ownership::FinishImportBatch(const v1::ImportBatch& entry) {
  OwnedChunk* chunk = MutableImport(CopyId(entry.copy_id()), MigrationId(entry.move().migration_id()));
  Import& import = *chunk->import;
  if (entry.repair_position() == 0) {
    import.cursor = Position(entry.to_position());
    if (chunk->complete_time != 0) chunk->complete_time = std::max(chunk->complete_time, entry.hybrid_time());
    Touch(*chunk);
    return;
  }
  if (!entry.repair_last()) return;
  const Position reflects(entry.repair_position());
  PutSegment(&import.segments, {.range = FromProto(entry.repair_range()), .position = reflects});
  import.highest_segment_position = std::max(import.highest_segment_position, reflects);
  import.open_range = {};
  import.open_position = {};
  structure_changed_ = true;
}

EntryResult Ownership::ApplyBeginRepair(const v1::BeginRangeRepair& entry, Position position) {
  const MoveRef move = FromProto(entry.move());
  if (IsDead(move)) return RefuseDead(move);
  const CopyId copy(entry.copy_id());
  if (auto refused = RefuseImport(ImportOrOther(copy, move.id), copy, move)) return *refused;
  OwnedChunk* chunk = MutableImport(copy, move.id);
  Import& import = *chunk->import;
  const KeyRange range = FromProto(entry.range());
  const Position reflects(entry.source_position());
  if (range.Empty() || !chunk->range.Contains(range)) {
    return Refuse(Outcome::kConflict, StrCat(range.ToString(), " is not in ", chunk->range.ToString()));
  }
  if (!import.Covers(chunk->range)) return Refuse(Outcome::kIncomplete, "segments are missing");
  if (reflects < import.Cursor()) {
    return Refuse(Outcome::kTooOld, StrCat("the range would reflect position ", reflects.value(),
                                           ", but the cursor is at ", import.Cursor().value()));
  }
  if (import.open_position.value() != 0) {
    if (import.open_range != range) {
      return Refuse(Outcome::kConflict, StrCat("range ", import.open_range.ToString(), " is still being copied again"));
    }
    // The range may hold data of two positions, so copying it may begin again but must not be given up (trap T73).
    if (reflects == import.open_position) return Done(Outcome::kAlready, position);
    if (reflects < import.open_position) {
      return Refuse(Outcome::kTooOld,
                    StrCat("the range is already being copied again as of position ", import.open_position.value()));
    }
  }
  import.open_range = range;
  import.open_position = reflects;
  structure_changed_ = true;
  return Done(Outcome::kApplied, position);
}

EntryResult Ownership::ApplyComplete(const v1::CompleteEntry& entry, Position position) {
  const MoveRef move = FromProto(entry.move());
  if (IsDead(move)) return RefuseDead(move);
  const CopyId copy(entry.copy_id());
  OwnedChunk* chunk = MutableImport(copy, move.id);
  if (chunk != nullptr && chunk->state == ChunkState::kComplete && chunk->fence == Position(entry.fence())) {
    return Done(Outcome::kAlready, chunk->import->complete, chunk->fence_digest);
  }
  if (auto refused = RefuseImport(ImportOrOther(copy, move.id), copy, move)) return *refused;
  Import& import = *chunk->import;
  if (Token(entry.token()) < chunk->token) {
    return Refuse(Outcome::kStaleToken,
                  StrCat("K carries token ", entry.token(), ", the copy has recorded ", chunk->token.value()));
  }
  if (!import.Covers(chunk->range)) return Refuse(Outcome::kIncomplete, "segments are missing");
  if (import.open_position.value() != 0) {
    return Refuse(Outcome::kIncomplete, StrCat("range ", import.open_range.ToString(), " is still being copied again"));
  }
  if (import.Cursor() != Position(entry.fence())) {
    return Refuse(Outcome::kHole,
                  StrCat("the fence is at ", entry.fence(), ", but the cursor is at ", import.Cursor().value()));
  }
  if (chunk->digest != storage::FromProto(entry.digest())) {
    EntryResult refused = Refuse(Outcome::kDigestMismatch, "source and target differ at the fence");
    refused.digest = chunk->digest;
    return refused;
  }
  chunk->state = ChunkState::kComplete;
  chunk->token = Token(entry.token());
  chunk->move = move;
  chunk->fence = Position(entry.fence());
  chunk->fence_digest = chunk->digest;
  import.complete = position;
  AddPin(move, position);
  structure_changed_ = true;
  return Done(Outcome::kApplied, position, chunk->digest);
}

bool Ownership::MissesComplete(const v1::OwnCopy& entry) const {
  const MoveRef move = FromProto(entry.move());
  const OwnedChunk* chunk = ImportOrOther(CopyId(entry.copy_id()), move.id);
  return chunk != nullptr && chunk->state == ChunkState::kImporting && chunk->move.id == move.id && !IsDead(move);
}

EntryResult Ownership::CheckOwn(const v1::OwnCopy& entry) const {
  const MoveRef move = FromProto(entry.move());
  const OwnedChunk* chunk = ImportOrOther(CopyId(entry.copy_id()), move.id);
  if (MissesComplete(entry)) return RefuseState(*chunk);
  // The copy is complete, but by K of another attempt. An entry that ends that attempt may already be in the log and
  // must be applied first.
  if (chunk != nullptr && chunk->state == ChunkState::kComplete && chunk->move.id == move.id && chunk->move != move) {
    return Refuse(Outcome::kConflict,
                  StrCat("copy ", chunk->copy.value(), " is complete by attempt ", chunk->move.attempt.value()));
  }
  return Done(Outcome::kAlready, {});
}

EntryResult Ownership::ApplyOwn(const v1::OwnCopy& entry, Position position) {
  const MoveRef move = FromProto(entry.move());
  const CopyId copy(entry.copy_id());
  if (!copies_.contains(copy)) {
    // If the move has ended here, the copy was owned, released and dropped since.
    return IsDead(move) ? Done(Outcome::kAlready, position)
                        : Refuse(Outcome::kNoSuchChunk, StrCat("copy ", copy.value(), " is not here"));
  }
  OwnedChunk* chunk = MutableImport(copy, move.id);
  Outcome outcome = Outcome::kAlready;
  if (chunk != nullptr) {
    switch (chunk->state) {
      case ChunkState::kImporting:
        return RefuseState(*chunk);
      case ChunkState::kComplete:
        chunk->state = ChunkState::kOwned;
        outcome = Outcome::kApplied;
        [[fallthrough]];
      case ChunkState::kOwned:  // a request proved the ownership before
        chunk->token = std::max(chunk->token, Token(entry.token()));
        chunk->fence = {};
        chunk->move = {};
        chunk->import.reset();
        chunk->moved_to.Clear();
        structure_changed_ = true;
        break;
      case ChunkState::kWriteFenced:
      case ChunkState::kReadFenced:
      case ChunkState::kReleased:
        break;
    }
  }
  Unpin(move.id);
  MarkDead(move);
  return Done(outcome, position);
}

}  // namespace terrane::shard
