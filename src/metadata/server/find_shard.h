// Tells a shard which other shard to ask about a transaction. Pure.
#pragma once

#include <algorithm>

#include "common/base/status.h"
#include "metadata/state/state.h"

namespace terrane::metadata {

// Sets everything but the endpoints. kFailedPrecondition: the owner is removed, and its chunk has no heir yet.
inline absl::StatusOr<v1::FindShardResponse> FindShardIn(const State& state, const v1::FindShardRequest& request) {
  v1::FindShardResponse response;
  v1::Route& route = *response.mutable_route();
  if (!request.shard().empty()) {
    route.set_shard(request.shard());
    response.set_gone(state.IsRemoved(request.shard()));
    return response;
  }
  const CollectionId collection(request.collection_id());
  const v1::Chunk* const chunk = state.FindChunk(collection, request.shard_key());
  response.set_gone(chunk == nullptr);
  if (chunk == nullptr) return response;
  const bool is_dropped = state.FindCollection(collection)->record.state() == v1::Collection::DROPPING;
  if (state.IsRemoved(chunk->shard())) {
    // The chunk of a dropped collection gets no heir.
    response.set_gone(is_dropped);
    if (is_dropped) return response;
    return FailedPrecondition(WasRemoved(chunk->shard()));
  }
  route.set_collection_id(collection.value());
  *route.mutable_range() = chunk->range();
  route.set_copy_id(chunk->copy_id());
  route.set_token(chunk->token());
  route.set_shard(chunk->shard());
  // The fences of a resharding stay after its switch, and only such a route reads through them.
  route.set_frozen(is_dropped);
  const auto replaces = [&request](const auto& other) {
    const v1::Collection& record = other.second.record;
    return record.replaces() == request.collection_id() && record.state() == v1::Collection::READY;
  };
  response.set_replaced(route.frozen() && std::ranges::any_of(state.collections(), replaces));
  return response;
}

}  // namespace terrane::metadata
