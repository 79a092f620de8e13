// What the replicas of a shard say about themselves, compared with the metadata state. Decides what the metadata
// service refuses before it proposes a command. Pure.
#pragma once

#include <optional>

#include "absl/status/status.h"
#include "terrane/v1/metadata.pb.h"

namespace terrane::metadata {

// Refuses the members of another replica group that has the same shard name. Two processes can each begin a shard with
// one name, and the later one must never take the place of the first. The position of a group's last change of members
// does not show that: a group that was never used may have changed its members more often.
// OK if one side does not know its group.
absl::Status CheckGroup(const google::protobuf::RepeatedPtrField<terrane::v1::ShardReplica>& claimed,
                        const terrane::v1::Shard& known);

// Refuses the heartbeat of a leader that is no longer a voter of its shard. It still believes that it leads, because it
// does not know the newer membership.
absl::Status CheckLeads(const terrane::v1::ShardHeartbeatRequest& request, const terrane::v1::Shard& known);

// Whether the heartbeat names newer members, or another directory of the leader, than the metadata state.
bool HasNews(const terrane::v1::ShardHeartbeatRequest& request, const terrane::v1::Shard& known);

// The command that stores the regions which the replicas have named to their leader. nullopt: they are known.
std::optional<v1::MetadataCommand> NewsOfRegions(const v1::ShardHeartbeatRequest& request, const v1::Shard& known);

}  // namespace terrane::metadata
