// Creates, drops and lists indexes. All functions block, so call them on a worker. They work on the leader; other nodes
// return kUnavailable with NOT_LEADER.
#pragma once

#include "absl/status/statusor.h"
#include "common/clock.h"
#include "rpc/channel.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::metadata {

class IndexBackend;
class Node;

// kInvalidArgument: the index is unique, but documents with equal values can be in different chunks of the collection.
absl::Status CheckUnique(const v1::Collection& collection, const v1::Index& index);

// Returns when the index is registered. kInvalidArgument: the definition is wrong, or the index cannot be unique because
// documents with the same value can be on different shards. kAlreadyExists with INDEX_CONFLICT.
// Refuses a shard key (BSON) under which a unique index of the collection would compare only the documents of one chunk.
absl::Status CheckIndexesAllowKey(Node& node, const std::string& name, const std::string& shard_key);
absl::StatusOr<v1::CreateIndexResponse> CreateIndex(Node& node, rpc::ChannelPool* pool,
                                                    const v1::CreateIndexRequest& request, MonotonicTime deadline);
// Returns when the shards have dropped it too, or after 3 s. kNotFound with NO_SUCH_INDEX.
absl::Status DropIndex(Node& node, const IndexBackend& backend, const v1::DropIndexRequest& request,
                       MonotonicTime deadline);
absl::StatusOr<v1::ListIndexesResponse> ListIndexes(Node& node, const IndexBackend& backend,
                                                    const v1::ListIndexesRequest& request, MonotonicTime deadline);

// BSON, or the BSON of a JSON text.
absl::StatusOr<std::string> ReadObject(const std::string& text, std::string_view what);
// Checks the definition and fills in what the request may leave out.
absl::StatusOr<v1::Index> CompleteIndex(v1::Index index);

}  // namespace terrane::metadata
