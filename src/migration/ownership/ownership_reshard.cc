// The steps of a resharding. Each concerns all chunks of a collection on this shard.
//
//   old collection   PIN --> FENCE --> END        the chunks stay fenced until they are dropped
//                     ^        |
//                     +- OPEN -+                  CANCEL opens the fences, too
//   new collection   BEGIN_FILLING --> FILL, SEAL --> END
//
// The fences are those of a move, so a request with a greater token opens them as well.
#include <cstdint>
#include <utility>

#include "migration/ownership/convert.h"
#include "migration/ownership/ownership.h"
#include "migration/ownership/ownership_result.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

// Dead only when the whole resharding has ended.
MoveRef AllAttemptsOf(const v1::ReshardEntry& entry) {
  return {MigrationId(entry.move().migration_id()), Attempt(UINT32_MAX)};
}

EntryResult RefuseMissingCollection(const v1::ReshardEntry& entry) {
  return Refuse(Outcome::kNoSuchChunk, StrCat("collection ", entry.collection_id(), " has no chunk here"));
}

// kApplied: it is this entry's turn. Rounds follow each other. In a round, the entries of different senders may mix.
Outcome TurnOfFill(const Filling& filling, const v1::ReshardEntry& entry) {
  const std::pair<uint64_t, uint64_t> round(entry.term(), entry.number());
  if (round < filling.last) return Outcome::kStaleAttempt;
  if (!entry.has_sender()) return round == filling.last ? Outcome::kAlready : Outcome::kApplied;
  const v1::FillSender& sender = entry.sender();
  uint64_t applied = 0;
  if (const auto last = filling.senders.find(sender.shard()); round == filling.last && last != filling.senders.end()) {
    if (last->second.run() != sender.run()) return Outcome::kStaleAttempt;
    applied = last->second.sequence();
  }
  if (sender.sequence() <= applied) return Outcome::kAlready;
  return sender.sequence() == applied + 1 ? Outcome::kApplied : Outcome::kWrongState;
}

}  // namespace

std::vector<OwnedChunk*> Ownership::Serving(CollectionId collection) {
  std::vector<OwnedChunk*> serving;
  for (const OwnedChunk* const chunk : All()) {
    const bool serves = chunk->state == ChunkState::kOwned || chunk->state == ChunkState::kWriteFenced ||
                        chunk->state == ChunkState::kReadFenced;
    if (serves && chunk->collection == collection) serving.push_back(Mutable(chunk));
  }
  return serving;
}

const Filling* Ownership::FillingOf(CollectionId collection) const {
  const auto filling = fillings_.find(collection);
  return filling == fillings_.end() ? nullptr : &filling->second;
}

Filling* Ownership::MutableFilling(CollectionId collection) {
  structure_changed_ = true;
  return const_cast<Filling*>(FillingOf(collection));
}

EntryResult Ownership::ApplyReshard(const v1::ReshardEntry& entry, Position position) {
  const MoveRef whole = AllAttemptsOf(entry);
  const CollectionId collection(entry.collection_id());
  const bool ends = entry.kind() == v1::ReshardEntry::END || entry.kind() == v1::ReshardEntry::CANCEL;
  if (!ends && IsDead(whole)) return Refuse(Outcome::kStaleAttempt, "the resharding has ended");
  switch (entry.kind()) {
    case v1::ReshardEntry::PIN:
      return PinCollection(entry, position);
    case v1::ReshardEntry::FENCE:
      return FenceCollection(entry, position);
    case v1::ReshardEntry::OPEN:
      OpenCollection(collection, FromProto(entry.move()));
      break;
    case v1::ReshardEntry::BEGIN_FILLING:
      if (Serving(collection).empty()) return RefuseMissingCollection(entry);
      if (fillings_.contains(collection)) return Done(Outcome::kAlready, position);
      fillings_[collection] = {.id = whole.id, .old_key = entry.other_key(), .last = {}, .digest = {}, .collision = {}};
      break;
    case v1::ReshardEntry::FILL:
    case v1::ReshardEntry::SEAL:
      return Fill(entry, position);
    case v1::ReshardEntry::CANCEL:
      OpenCollection(collection, whole);
      for (OwnedChunk* chunk : Serving(collection)) {
        if (chunk->move.id != whole.id) continue;
        chunk->move = {};
        chunk->next_shard_key.clear();
      }
      [[fallthrough]];
    case v1::ReshardEntry::END:
      for (const auto& [filled, filling] : fillings_) {
        if (entry.kind() != v1::ReshardEntry::END || filling.id != whole.id) continue;
        for (OwnedChunk* const chunk : Serving(filled)) chunk->replaces = {};
      }
      MarkDead(whole);
      Unpin(whole.id);
      std::erase_if(fillings_, [&](const auto& filling) { return filling.second.id == whole.id; });
      break;
    default:
      return Refuse(Outcome::kWrongState, "this program does not know the step");
  }
  structure_changed_ = true;
  return Done(Outcome::kApplied, position);
}

EntryResult Ownership::PinCollection(const v1::ReshardEntry& entry, Position position) {
  const MoveRef move{MigrationId(entry.move().migration_id()), Attempt(0)};
  for (const Pin& pin : pins_) {
    if (pin.move.id == move.id) return Done(Outcome::kAlready, pin.position);
  }
  const std::vector<OwnedChunk*> chunks = Serving(CollectionId(entry.collection_id()));
  if (chunks.empty()) return RefuseMissingCollection(entry);
  for (const OwnedChunk* chunk : chunks) {
    if (chunk->state != ChunkState::kOwned) return RefuseState(*chunk);
  }
  for (OwnedChunk* chunk : chunks) {
    chunk->move = move;
    chunk->next_shard_key = entry.other_key();
    chunk->side.reset();
  }
  AddPin(move, position);
  return Done(Outcome::kApplied, position);
}

// After a refusal, earlier chunks stay fenced until the attempt is ended.
EntryResult Ownership::FenceCollection(const v1::ReshardEntry& entry, Position position) {
  v1::FenceEntry fence;
  *fence.mutable_move() = entry.move();
  ChunkDigest sum;
  for (const v1::Route& route : entry.chunks()) {
    fence.set_copy_id(route.copy_id());
    *fence.mutable_range() = route.range();
    fence.set_token(route.token());
    EntryResult fenced = ApplyFence(fence, position);
    if (!fenced.ok()) return fenced;
    FindExact(CopyId(route.copy_id()), FromProto(route.range()))->state = ChunkState::kReadFenced;
    sum += fenced.digest;
  }
  return Done(Outcome::kApplied, position, sum);
}

void Ownership::OpenCollection(CollectionId collection, const MoveRef& move) {
  MarkDead(move);
  for (OwnedChunk* chunk : Serving(collection)) {
    if (chunk->move.id != move.id || chunk->move.attempt > move.attempt) continue;
    chunk->state = ChunkState::kOwned;
    chunk->fence = {};
    chunk->move.attempt = Attempt(0);  // records of one chunk can be joined only if they name the same attempt
  }
}

EntryResult Ownership::Fill(const v1::ReshardEntry& entry, Position position) {
  const CollectionId collection(entry.collection_id());
  const auto found = fillings_.find(collection);
  if (found == fillings_.end()) return RefuseMissingCollection(entry);
  Filling& filling = found->second;
  const ChunkDigest digest{.documents = filling.digest, .retries = {}};
  const Outcome turn = TurnOfFill(filling, entry);
  if (turn == Outcome::kAlready) return Done(turn, position, digest);
  if (turn == Outcome::kStaleAttempt) return Refuse(turn, "another step of the resharding has overtaken this one");
  if (turn != Outcome::kApplied) return Refuse(turn, "an earlier entry of the sender is missing");
  for (const v1::WriteEntry& part : entry.parts()) {
    for (const v1::Change& change : part.changes()) {
      const OwnedChunk* const chunk = At(CopyId(part.copy_id()), change.shard_key());
      if (chunk != nullptr && chunk->collection == collection) continue;
      return Refuse(Outcome::kNoSuchChunk, StrCat("copy ", part.copy_id(), " has no chunk for a key"));
    }
  }
  const std::pair<uint64_t, uint64_t> round(entry.term(), entry.number());
  if (std::exchange(filling.last, round) != round) filling.senders.clear();
  if (entry.has_sender()) filling.senders[entry.sender().shard()] = entry.sender();
  structure_changed_ = true;
  return Done(Outcome::kApplied, position, digest);
}

}  // namespace terrane::shard
