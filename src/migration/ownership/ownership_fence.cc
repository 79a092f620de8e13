// For the source of a move: pin, fences for writes (F) and for reads (G), and release. For both sides: the end of an
// attempt.
#include <algorithm>

#include "migration/ownership/convert.h"
#include "migration/ownership/ownership.h"
#include "migration/ownership/ownership_result.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

bool IsFenced(const OwnedChunk& chunk) {
  return chunk.state == ChunkState::kWriteFenced || chunk.state == ChunkState::kReadFenced;
}

// Whether the step is late. Migration ids grow, and a chunk is in one migration at a time. So if the chunk belongs to a
// greater id, the step's migration has ended. If it belongs to a smaller id, that one has ended, even if this shard has
// not heard so.
bool BelongsToLaterMove(const OwnedChunk& chunk, const MoveRef& move) {
  return chunk.move.id > move.id;
}

EntryResult RefuseOtherMove(const OwnedChunk& chunk) {
  return Refuse(Outcome::kConflict, StrCat("the chunk is in move ", chunk.move.id.value()));
}

}  // namespace

EntryResult Ownership::ApplyPin(const v1::PinEntry& entry, Position position) {
  const MoveRef move = FromProto(entry.move());
  if (IsDead(move)) return RefuseDead(move);
  const Position keep_from(entry.keep_from());
  for (Pin& pin : pins_) {
    if (pin.move.id != move.id) continue;
    if (keep_from <= pin.position) return Done(Outcome::kAlready, pin.position);
    pin.position = keep_from;
    structure_changed_ = true;
    return Done(Outcome::kApplied, pin.position);
  }
  const CopyId copy(entry.copy_id());
  const KeyRange range = FromProto(entry.range());
  OwnedChunk* chunk = Coalesce(copy, range);
  if (chunk == nullptr) return RefuseUnknown(copy, range);
  if (chunk->state != ChunkState::kOwned) return RefuseState(*chunk);
  if (BelongsToLaterMove(*chunk, move)) return RefuseOtherMove(*chunk);
  chunk->move = move;
  chunk->side.reset();  // a chunk must not be split while it moves (trap T42)
  AddPin(move, keep_from.value() != 0 ? keep_from : position);
  return Done(Outcome::kApplied, pins_.back().position);
}

EntryResult Ownership::ApplyFence(const v1::FenceEntry& entry, Position position) {
  const MoveRef move = FromProto(entry.move());
  if (IsDead(move)) return RefuseDead(move);
  const CopyId copy(entry.copy_id());
  const KeyRange range = FromProto(entry.range());
  OwnedChunk* chunk = Coalesce(copy, range);
  if (chunk == nullptr) return RefuseUnknown(copy, range);
  if (BelongsToLaterMove(*chunk, move)) return RefuseOtherMove(*chunk);
  if (IsFenced(*chunk)) {
    if (chunk->move == move) return Done(Outcome::kAlready, chunk->fence, chunk->fence_digest);
    if (chunk->move.id == move.id && chunk->move.attempt > move.attempt) return RefuseDead(move);
    // An older attempt has left its fence, and this shard has not heard that it ended. The new fence replaces the old
    // one.
  } else if (chunk->state != ChunkState::kOwned) {
    return RefuseState(*chunk);
  }
  // A fence with a smaller token could be opened by a request whose token proves only the end of an earlier attempt,
  // and the writes after that would be lost (trap T68).
  if (Token(entry.token()) < chunk->token) {
    return Refuse(Outcome::kStaleToken,
                  StrCat("the fence carries token ", entry.token(), ", the chunk has ", chunk->token.value()));
  }
  chunk->state = ChunkState::kWriteFenced;
  chunk->token = Token(entry.token());
  chunk->move = move;
  chunk->fence = position;
  chunk->fence_digest = chunk->digest;
  chunk->side.reset();
  structure_changed_ = true;
  return Done(Outcome::kApplied, position, chunk->fence_digest);
}

EntryResult Ownership::ApplyFenceReads(const v1::FenceReadsEntry& entry, Position position) {
  const MoveRef move = FromProto(entry.move());
  if (IsDead(move)) return RefuseDead(move);
  for (const auto& [copy, chunks] : copies_) {
    for (const auto& [min, chunk] : chunks) {
      if (!IsFenced(chunk) || chunk.move != move || chunk.fence != Position(entry.fence())) continue;
      if (chunk.state == ChunkState::kReadFenced) return Done(Outcome::kAlready, position);
      Mutable(&chunk)->state = ChunkState::kReadFenced;
      structure_changed_ = true;
      return Done(Outcome::kApplied, position);
    }
  }
  return Refuse(Outcome::kNoFence, StrCat("there is no fence at ", entry.fence(), " of attempt ", move.attempt.value(),
                                          " of move ", move.id.value(), " here"));
}

EntryResult Ownership::ApplyRelease(const v1::ReleaseCopy& entry, Position position) {
  const MoveRef move = FromProto(entry.move());
  const CopyId copy(entry.copy_id());
  const KeyRange range = FromProto(entry.range());
  OwnedChunk* chunk = FindExact(copy, range);
  if (chunk == nullptr) {
    // If the migration has ended here, the copy was already dropped.
    return IsDead(move) ? Done(Outcome::kAlready, position) : RefuseUnknown(copy, range);
  }
  if (chunk->state == ChunkState::kReleased) return Done(Outcome::kAlready, position);
  // The commit required F of this attempt. If that fence is gone, the chunk has changed since.
  if (!IsFenced(*chunk) || chunk->move != move) return RefuseState(*chunk);
  chunk->state = ChunkState::kReleased;
  chunk->moved_to = entry.to();
  chunk->token = std::max(chunk->token, Token(entry.to().token()));
  Unpin(move.id);
  MarkDead(move);
  structure_changed_ = true;
  return Done(Outcome::kApplied, position);
}

EntryResult Ownership::ApplyEndAttempt(const v1::EndAttemptEntry& entry, Position position) {
  const MoveRef move = FromProto(entry.move());
  // Even if there is nothing to undo: a late F, prepare or batch of this attempt must be refused (traps T13, T63).
  MarkDead(move);
  if (entry.abort()) Unpin(move.id);
  const CopyId copy(entry.copy_id());
  const KeyRange range = FromProto(entry.range());
  // The window has closed. The chunk may have been split since.
  for (const OwnedChunk* const leased : entry.abort() ? OfCopy(copy) : std::vector<const OwnedChunk*>()) {
    if (leased->old_shard.empty() || leased->leased_by > move.id || !leased->range.Overlaps(range)) continue;
    Mutable(leased)->old_shard.clear();
    structure_changed_ = true;
  }
  OwnedChunk* chunk = FindExact(copy, range);
  // If a later migration uses the chunk, this entry is late and must not change the token.
  if (chunk == nullptr || chunk->move.id != move.id) return Done(Outcome::kApplied, position);
  const bool this_attempt = chunk->move.attempt <= move.attempt;  // or an older attempt, which has also ended
  switch (chunk->state) {
    case ChunkState::kWriteFenced:
    case ChunkState::kReadFenced:
      if (!this_attempt) break;
      chunk->state = ChunkState::kOwned;
      chunk->fence = {};
      [[fallthrough]];
    case ChunkState::kOwned:
      if (chunk->import) break;  // the target after the commit, when nothing is undone any more
      chunk->token = std::max(chunk->token, Token(entry.token()));
      if (entry.abort()) chunk->move = {};
      break;
    case ChunkState::kComplete:
      if (!this_attempt) break;
      chunk->state = ChunkState::kImporting;
      // In a merge this shard may be the source too, whose pin stays.
      std::erase_if(pins_,
                    [&](const Pin& pin) { return pin.move.id == move.id && pin.position == chunk->import->complete; });
      chunk->import->complete = {};
      [[fallthrough]];
    case ChunkState::kImporting:
      chunk->token = std::max(chunk->token, Token(entry.token()));
      if (entry.abort()) Drop(*chunk);
      break;
    case ChunkState::kReleased:
      break;
  }
  structure_changed_ = true;
  return Done(Outcome::kApplied, position);
}

}  // namespace terrane::shard
