// The ownership gate: decides what a request or a write entry may use.
#include <utility>

#include "common/limits/epochs.h"
#include "migration/ownership/convert.h"
#include "migration/ownership/ownership.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

v1::Route OwnRoute(const OwnedChunk& chunk) {
  v1::Route route;
  route.set_collection_id(chunk.collection.value());
  *route.mutable_range() = ToProto(chunk.range);
  route.set_copy_id(chunk.copy.value());
  route.set_token(chunk.token.value());
  return route;
}

// The owner that a standby names to a request with an old route.
std::optional<v1::Route> OwnerBeside(const OwnedChunk& chunk, const RequestRoute& route) {
  return Token(chunk.moved_to.token()) > route.token ? std::optional(chunk.moved_to) : std::nullopt;
}

Verdict Stale(std::optional<v1::Route> owner) {
  return {.kind = Verdict::Kind::kStaleRoute, .owner = std::move(owner), .move = {}};
}
Verdict Of(Verdict::Kind kind) {
  return {.kind = kind, .owner = {}, .move = {}};
}

}  // namespace

// The owner of a key as far as this shard knows: itself, or the shard that got a released copy. The greatest token
// wins.
std::optional<v1::Route> Ownership::KnownOwner(CollectionId collection, std::string_view key) const {
  std::optional<v1::Route> best;
  for (const auto& [copy, chunks] : copies_) {
    const OwnedChunk* chunk = At(copy, key);
    if (chunk == nullptr || chunk->collection != collection || chunk->IsHidden()) continue;
    std::optional<v1::Route> route;
    switch (chunk->state) {
      case ChunkState::kOwned:
      case ChunkState::kWriteFenced:
      case ChunkState::kReadFenced:
        route = OwnRoute(*chunk);
        break;
      case ChunkState::kReleased:
        route = chunk->moved_to;
        break;
      case ChunkState::kImporting:  // before the commit, these say nothing about the owner
      case ChunkState::kComplete:
        break;
    }
    if (route && (!best || route->token() > best->token())) best = std::move(route);
  }
  return best;
}

Verdict Ownership::CheckChunk(const RequestRoute& route, const OwnedChunk& chunk, bool write) const {
  const bool proof = route.token > chunk.token;  // and the request names this copy
  if (route.token < chunk.token && chunk.IsHidden()) return Stale(std::nullopt);
  // A service that has been replaced may have decided otherwise than its successor.
  const bool decides =
      chunk.state == ChunkState::kOwned && !chunk.IsHidden() ? write && chunk.replaces.value() != 0 : proof;
  if (decides && EpochOf(route.token.value()) < epoch_) return Of(Verdict::Kind::kAhead);
  switch (chunk.state) {
    case ChunkState::kOwned:
      if (proof) return Of(Verdict::Kind::kServeByProof);
      if (route.token < chunk.token) return Stale(OwnRoute(chunk));
      return Of(Verdict::Kind::kServe);
    case ChunkState::kWriteFenced:
    case ChunkState::kReadFenced:
      if (route.frozen && !write && !chunk.next_shard_key.empty()) return Of(Verdict::Kind::kServe);
      if (proof) return Of(Verdict::Kind::kServeByProof);  // the attempt that fenced the chunk has ended
      if (route.token < chunk.token) return Stale(OwnRoute(chunk));
      // Reads continue while the last writes are copied (trap T10).
      if (!write && chunk.state == ChunkState::kWriteFenced) return Of(Verdict::Kind::kServe);
      return {.kind = Verdict::Kind::kFenced, .owner = {}, .move = chunk.move};
    case ChunkState::kComplete:
      if (proof) return Of(Verdict::Kind::kServeByProof);  // committed
      return Stale(OwnerBeside(chunk, route));
    case ChunkState::kImporting:
      // There is no commit before K, so no request should know a greater token of this copy. If one does, the shard
      // must ask the metadata service.
      return proof ? Of(Verdict::Kind::kAhead) : Stale(OwnerBeside(chunk, route));
    case ChunkState::kReleased:
      if (route.token > Token(chunk.moved_to.token())) return Of(Verdict::Kind::kAhead);
      return Stale(chunk.moved_to);
  }
  return Of(Verdict::Kind::kAhead);
}

Verdict Ownership::CheckKey(const RequestRoute& route, std::string_view key, bool write) const {
  const OwnedChunk* chunk = At(route.copy, key);
  if (chunk != nullptr && chunk->collection == route.collection) {
    Verdict verdict = CheckChunk(route, *chunk, write);
    verdict.old_shard = chunk->old_shard;
    return verdict;
  }
  std::optional<v1::Route> owner = KnownOwner(route.collection, key);
  // Do not name an owner that is older than the one the request knows.
  if (owner && Token(owner->token()) <= route.token) return Of(Verdict::Kind::kAhead);
  return Stale(std::move(owner));
}

Verdict Ownership::Check(const RequestRoute& route, const KeyRange& range, bool write) const {
  Verdict result;
  std::string reached = range.min;
  for (;;) {
    Verdict verdict = CheckKey(route, reached, write);
    if (!verdict.serves()) return verdict;
    if (verdict.kind == Verdict::Kind::kServeByProof) result.kind = verdict.kind;
    if (!verdict.old_shard.empty()) result.old_shard = verdict.old_shard;
    const OwnedChunk* chunk = At(route.copy, reached);
    if (!chunk->range.max || (range.max && *chunk->range.max >= *range.max)) return result;
    reached = *chunk->range.max;
  }
}

Verdict Ownership::AdmitWrite(const RequestRoute& route, std::span<const std::string_view> keys) {
  Verdict result;
  const OwnedChunk* last = nullptr;
  std::vector<OwnedChunk*> proven;
  for (std::string_view key : keys) {
    if (last != nullptr && last->range.Contains(key)) continue;
    Verdict verdict = CheckKey(route, key, true);
    if (!verdict.serves()) return verdict;
    OwnedChunk* chunk = At(route.copy, key);
    if (verdict.kind == Verdict::Kind::kServeByProof) {
      proven.push_back(chunk);
      result = std::move(verdict);
    }
    // Only proxies that have heard of the switch write here.
    if (std::exchange(chunk->replaces, {}).value() != 0) structure_changed_ = true;
    last = chunk;
  }
  for (OwnedChunk* chunk : proven) {
    chunk->state = ChunkState::kOwned;
    chunk->token = route.token;
    chunk->fence = {};
    structure_changed_ = true;
  }
  return result;
}

}  // namespace terrane::shard
