// `terrane verify`: all replicas of a shard hash a chunk at the same position of their log. If one differs from the
// others, both hash ever smaller ranges until the keys are known. Memory does not grow with the size of the chunk.
#pragma once

#include <functional>

#include "absl/status/status.h"
#include "common/base/clock.h"
#include "net/rpc/channel.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::metadata {

class Node;

// Blocks. Reports each finding at once, and a summary at the end. kCancelled: `over` has returned true.
absl::Status VerifyReplicas(Node& node, rpc::ChannelPool* pool, const v1::VerifyCollectionRequest& request,
                            MonotonicTime deadline, const std::function<bool()>& over,
                            const std::function<void(v1::CheckEvent)>& emit);

}  // namespace terrane::metadata
