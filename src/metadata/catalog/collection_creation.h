// What all ways to create a collection need. The functions that take a node block.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "document/shard_key.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::metadata {

class CollectionBackend;
class Node;

inline constexpr int kChunksPerShard = 4;
inline constexpr int kMaxChunks = 65536;

// `text` is BSON or JSON.
absl::StatusOr<document::ShardKeyPattern> ReadShardKey(const std::string& text, bool of_spread = false);
// The keys at which chunks begin. `chunks` and `split_points` come from the request; at most one of them is given.
absl::StatusOr<std::vector<std::string>> SplitPoints(
    int chunks, const google::protobuf::RepeatedPtrField<std::string>& split_points,
    const document::ShardKeyPattern& pattern, size_t shards);
// Returns the shards that answer, those with the fewest chunks first. So collections with one chunk are spread over the
// shards.
absl::StatusOr<std::vector<std::string>> ShardsForChunks(Node& node, MonotonicTime deadline,
                                                         const std::string& without = "");

// An earlier call may have started to create this collection without waiting for its end. Waits until it is ready or
// dropped.
void AwaitEarlierCall(Node& node, CollectionBackend& backend, const std::string& name, MonotonicTime deadline);
// Waits until the shards have confirmed all chunks. If one has stopped answering, drops the collection again; the error
// then ends with `advice`.
absl::StatusOr<v1::CreateCollectionResponse> AwaitCreation(Node& node, CollectionBackend& backend,
                                                           const v1::Collection& collection, std::string_view advice,
                                                           MonotonicTime deadline);

}  // namespace terrane::metadata
