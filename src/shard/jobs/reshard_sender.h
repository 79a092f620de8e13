// One round of a resharding on a shard of the old collection: reads pages under the new key, and has the shards of the new
// chunks log them. Keeps nothing between rounds, so any leader can do the next one.
#pragma once

#include "shard/core.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::rpc {
class ChannelPool;
}

namespace terrane::shard {

// Blocks. After an error, any part may have arrived. kInvalidArgument names a document that cannot have the new key.
absl::StatusOr<terrane::v1::RekeyedSent> SendRekeyed(const Core& core, rpc::ChannelPool* pool, const CallState& call,
                                                     const terrane::v1::ReshardStep& step);

}  // namespace terrane::shard
