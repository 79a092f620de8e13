// Splits a chunk, with exact digests of both halves, while writes continue:
//
//   1. SplitBegin at position p0. From here on, the digest of writes below `at` is also added to a side sum.
//   2. The leader takes a snapshot at a position S >= p0, hashes [min, at) and [at, max), and reads the side sum at S.
//      It continues only if both hashes together equal the running digest.
//   3. Split with base = hash of [min, at) - side sum at S. When it is applied:
//      left digest = base + side sum, right digest = running digest - left digest.
#include <utility>

#include "migration/ownership/convert.h"
#include "migration/ownership/ownership.h"
#include "migration/ownership/ownership_result.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

EntryResult Ownership::ApplySplitBegin(const v1::SplitBegin& entry, Position position) {
  const KeyRange range = FromProto(entry.range());
  const OwnedChunk* owned = FindOwned(CollectionId(entry.collection_id()), range);
  if (owned == nullptr) {
    return Refuse(Outcome::kNoSuchChunk, StrCat("there is no chunk ", range.ToString(), " here"));
  }
  OwnedChunk* chunk = FindExact(owned->copy, range);
  if (chunk->state != ChunkState::kOwned) return RefuseState(*chunk);
  if (chunk->move.id.value() != 0) {
    return Refuse(Outcome::kConflict, StrCat("the chunk is in move ", chunk->move.id.value()));
  }
  if (entry.at() <= range.min || !range.Contains(entry.at())) {
    return Refuse(Outcome::kConflict, "the split point is not inside the chunk");
  }
  if (chunk->side) {
    EntryResult refused = Refuse(
        Outcome::kConflict, StrCat("another split has been under way since position ", chunk->side->begin.value()));
    refused.position = chunk->side->begin;
    return refused;
  }
  chunk->side = SideSum{.begin = position, .at = entry.at(), .sum = {}};
  Touch(*chunk);
  structure_changed_ = true;
  return Done(Outcome::kApplied, position);
}

EntryResult Ownership::ApplySplit(const v1::SplitChunkEntry& entry, Position position) {
  const CollectionId collection(entry.collection_id());
  const KeyRange range = FromProto(entry.range());
  const OwnedChunk* owned = FindOwned(collection, range);
  if (owned == nullptr) {
    const bool split = FindOwned(collection, {range.min, entry.at()}) && FindOwned(collection, {entry.at(), range.max});
    if (split) return Done(Outcome::kAlready, position);
    return Refuse(Outcome::kNoSuchChunk, StrCat("there is no chunk ", range.ToString(), " here"));
  }
  // A fence or a pin ends the side sum, so this check also refuses a chunk that is in a move.
  if (!owned->side || owned->side->begin != Position(entry.begin()) || owned->side->at != entry.at()) {
    return Refuse(Outcome::kConflict, StrCat("no split that began at ", entry.begin(), " is under way"));
  }
  OwnedChunk left = *owned;
  left.side.reset();
  OwnedChunk right = left;
  left.range.max = entry.at();
  right.range.min = entry.at();
  left.digest = storage::FromProto(entry.base());
  left.digest += owned->side->sum;
  right.digest -= left.digest;
  Erase(owned->copy, range.min);
  Insert(std::move(left));
  Insert(std::move(right));
  return Done(Outcome::kApplied, position);
}

EntryResult Ownership::ApplySplitEnd(const v1::SplitEnd& entry, Position position) {
  const OwnedChunk* owned = FindOwned(CollectionId(entry.collection_id()), FromProto(entry.range()));
  if (owned == nullptr || !owned->side || owned->side->begin != Position(entry.begin())) {
    return Done(Outcome::kAlready, position);
  }
  FindExact(owned->copy, owned->range)->side.reset();
  structure_changed_ = true;
  return Done(Outcome::kApplied, position);
}

}  // namespace terrane::shard
