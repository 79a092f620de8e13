#include "metadata/compact_frontend.h"

#include <future>
#include <map>

#include "common/base/status.h"
#include "metadata/catalog/collection_frontend.h"
#include "metadata/node.h"
#include "net/rpc/any_method.h"
#include "net/rpc/reconnect.h"
#include "net/rpc/unary.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::metadata {
namespace {

absl::StatusOr<int64_t> CompactReplica(grpc::Channel* channel, MonotonicTime deadline,
                                       const std::function<bool()>& cancelled) {
  grpc::ClientContext context;
  context.set_deadline(rpc::SystemDeadline(deadline));
  v1::CompactStoreResponse answer;
  auto call = std::async(std::launch::async,
                         [&] { return rpc::CallMethod(channel, &context, v1::CompactStoreRequest(), &answer); });
  while (call.wait_for(std::chrono::milliseconds(100)) != std::future_status::ready) {
    if (cancelled()) context.TryCancel();
  }
  TERRANE_RETURN_IF_ERROR(rpc::FromGrpc(call.get()));
  return answer.freed_bytes();
}

}  // namespace

absl::StatusOr<v1::CompactResponse> CompactReplicas(Node& node, rpc::ChannelPool* pool,
                                                    const v1::CompactRequest& request, MonotonicTime deadline,
                                                    const std::function<bool()>& cancelled) {
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  std::map<std::string, v1::Shard> shards;
  const bool known = node.Read([&](const State& state) {
    if (request.collection().empty()) shards.insert(state.shards().begin(), state.shards().end());
    const State::CollectionEntry* const entry = state.FindCollection(request.collection());
    if (entry == nullptr) return request.collection().empty();
    for (const auto& [min, chunk] : entry->chunks) {
      if (const v1::Shard* const shard = state.FindShard(chunk.shard())) shards.try_emplace(chunk.shard(), *shard);
    }
    return true;
  });
  if (!known) return NoSuchCollection(node, request.collection());
  v1::CompactResponse response;
  absl::Status first_error;
  for (const auto& [name, shard] : shards) {
    for (const v1::ShardReplica& replica : shard.replicas()) {
      if (cancelled()) return absl::CancelledError("the caller went away");
      const absl::StatusOr<int64_t> freed =
          CompactReplica(rpc::Reconnected(pool->Get(replica.endpoint())).get(), deadline, cancelled);
      response.set_freed_bytes(response.freed_bytes() + freed.value_or(0));
      response.set_replicas(response.replicas() + 1);
      if (freed.ok()) continue;
      // Not kUnavailable, after which callers would begin again.
      first_error.Update(Aborted("replica ", replica.replica_id(), " of shard ", name,
                                 " was not compacted: ", MessageOf(freed.status())));
    }
  }
  TERRANE_RETURN_IF_ERROR(first_error);
  return response;
}

}  // namespace terrane::metadata
