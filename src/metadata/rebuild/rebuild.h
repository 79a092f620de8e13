// Makes the state of a new metadata service from what the shards know (docs/internals/disasters.md). All of it blocks.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "common/base/hybrid_clock.h"
#include "net/rpc/channel.h"
#include "terrane/v1/backup.pb.h"

namespace terrane::metadata {

class Node;

struct RebuiltMetadata {
  v1::MetadataState state;
  v1::RebuildMetadataResponse report;
};

// Finds the shards, logs a new epoch on each, and ends their moves. From then on, no earlier service can change anything.
// A dry run only reads. May be repeated after any error. kFailedPrecondition: a shard does not answer, or no replica has a
// copy of the metadata. The calls of `pool` must carry the times of `hybrid`.
absl::StatusOr<RebuiltMetadata> RebuildFromShards(rpc::ChannelPool* pool, HybridClock* hybrid,
                                                  const std::string& cluster,
                                                  const v1::RebuildMetadataRequest& request);

// For a service that has never had a shard. Waits until the node leads.
absl::Status InstallRebuiltState(Node& node, v1::MetadataState state);

}  // namespace terrane::metadata
