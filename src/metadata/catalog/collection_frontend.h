// Creates, drops and lists collections: checks a request, proposes it, and waits until the shards have followed. All
// functions block, so call them on a worker. They work on the leader; other nodes return kUnavailable with NOT_LEADER.
#pragma once

#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::metadata {

class CollectionBackend;
class Node;

// Puts chunks only on shards that answer. The first chunk is put on the shard that has the fewest. Errors:
//   kInvalidArgument     the name, shard key, number of chunks or split points are wrong
//   kAlreadyExists       also if an earlier call has created the collection in the meantime
//   kFailedPrecondition  no shard has registered
//   kUnavailable         no shard answers; nothing was created
//   kDeadlineExceeded    a shard has not confirmed its chunks. If it has stopped answering, the collection is dropped
//                        and its name is free. Otherwise the collection becomes ready later. The message says which
absl::StatusOr<v1::CreateCollectionResponse> CreateCollection(Node& node, CollectionBackend& backend,
                                                              const v1::CreateCollectionRequest& request,
                                                              MonotonicTime deadline);
// Returns OK when the shards have dropped the collection. Errors:
//   kNotFound     suggests a similar name
//   kUnavailable  the drop is committed, but a shard has not followed yet. Below feature level 21, that gives OK after 5 s
absl::Status DropCollection(Node& node, const v1::DropCollectionRequest& request, MonotonicTime deadline);

// For a committed change that is done only when the shards know it. `await` waits for that until a time, and says whether they do.
// A request with an id gets its answer early, because this node may stop to lead. The caller repeats such a request.
bool AwaitShardsFor(Node& node, const std::string& request_id, MonotonicTime deadline,
                    const std::function<bool(MonotonicTime)>& await);

// NO_SUCH_COLLECTION, with the most similar known name.
absl::Status NoSuchCollection(Node& node, const std::string& name);

}  // namespace terrane::metadata
