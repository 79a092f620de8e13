// Unsharded collections, new names, and sharding: checks a request, proposes it, and waits until the shards have
// followed. All functions block, so call them on a worker. They work on the leader; other nodes return kUnavailable with
// NOT_LEADER.
#pragma once

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::metadata {

class CollectionBackend;
class IndexBackend;
class Node;

// Errors as for CreateCollection (collection_frontend.h).
absl::StatusOr<v1::CreateCollectionResponse> CreateUnsharded(Node& node, CollectionBackend& backend,
                                                             const v1::CreateUnshardedRequest& request,
                                                             MonotonicTime deadline,
                                                             v1::MetadataCommand::CreateUnsharded with_options = {});
// Asks its shard. Empty if there is no such unsharded collection.
absl::StatusOr<v1::ChunkDigest> DigestOfUnsharded(Node& node, const std::string& name, MonotonicTime deadline);

// kAlreadyExists: there is a collection with the new name, and the request does not say `replace`.
// kUnavailable: the rename may be committed, but then a shard does not know it yet.
absl::StatusOr<v1::RenameCollectionResponse> RenameCollection(Node& node, const IndexBackend& indexes,
                                                              const v1::RenameCollectionRequest& request,
                                                              MonotonicTime deadline);
// kFailedPrecondition with NOT_EMPTY: the collection has documents, so it can only be sharded by _id.
absl::StatusOr<v1::CreateCollectionResponse> ShardCollection(Node& node, CollectionBackend& backend,
                                                             const v1::ShardCollectionRequest& request,
                                                             MonotonicTime deadline);

}  // namespace terrane::metadata
