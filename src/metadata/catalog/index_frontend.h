// Creates, drops and lists indexes. All functions block, so call them on a worker. They work on the leader; other nodes
// return kUnavailable with NOT_LEADER.
#pragma once

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "document/libraries.h"
#include "net/rpc/channel.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::metadata {

class IndexBackend;
class Node;

// kInvalidArgument: the index would have to be global, and the feature level does not allow that yet.
absl::Status CheckUnique(const Node& node, const v1::Collection& collection, const v1::Index& index);
// The same for the indexes that the collection has, under this shard key (BSON).
absl::Status CheckIndexesAllowKey(Node& node, const std::string& name, const std::string& shard_key);

// Returns when the index is registered. kInvalidArgument: the definition is wrong. kAlreadyExists with INDEX_CONFLICT.
absl::StatusOr<v1::CreateIndexResponse> CreateIndex(Node& node, rpc::ChannelPool* pool,
                                                    const v1::CreateIndexRequest& request, MonotonicTime deadline);
// Returns when the shards have dropped it too. From feature level 21 on, kUnavailable if one is away and the index is
// unique or lets documents expire; otherwise OK after 3 s. kNotFound with NO_SUCH_INDEX.
absl::Status DropIndex(Node& node, const IndexBackend& backend, const v1::DropIndexRequest& request,
                       MonotonicTime deadline);
absl::StatusOr<v1::ListIndexesResponse> ListIndexes(Node& node, const IndexBackend& backend,
                                                    const v1::ListIndexesRequest& request, MonotonicTime deadline);

// BSON, or the BSON of a JSON text.
absl::StatusOr<std::string> ReadObject(const std::string& text, std::string_view what);
// Checks the definition and fills in what the request may leave out.
absl::StatusOr<v1::Index> CompleteIndex(v1::Index index, document::Libraries libraries = document::UsualLibraries());
// Those for a new index.
document::Libraries LibrariesOfCluster(const Node& node);

}  // namespace terrane::metadata
