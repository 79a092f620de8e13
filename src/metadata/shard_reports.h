// Asks all shards at once what they own. Blocks, so call it on a worker.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "net/rpc/channel.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::metadata {

class Node;

using ShardReports = std::map<std::string, absl::StatusOr<v1::DescribeResponse>>;

// One entry for each registered shard; kDeadlineExceeded if it has not answered in time.
// `awaits_restarts`: it also waits a moment for a shard with one replica, which may have just come back.
ShardReports DescribeShards(Node& node, MonotonicTime deadline, bool awaits_restarts = false);

// The same, but only these collections are sure to be in the reports, and only their shards are asked.
// `by_index`: as in v1::DiskUse.
ShardReports DescribeCollections(Node& node, const std::vector<uint32_t>& collections, MonotonicTime deadline,
                                 bool by_index = false);

// Whether the leaders of these shards answer, by name: OK, or why not. Replicas that are electing a leader have two
// seconds for it.
std::map<std::string, absl::Status> AskLeaders(Node& node, const std::set<std::string>& shards, MonotonicTime deadline);

// The sessions whose retry records the shard keeps for dropped collections. kFailedPrecondition: they are too many, or
// cannot be read in time.
absl::StatusOr<v1::SessionList> ListDroppedSessions(Node& node, const std::string& shard, MonotonicTime deadline);

// Exchanges hybrid times with the shards of these collections. So the next command gets a later time than their writes up
// to now, and their next writes get later times than the last command. Change streams need that for drops and renames.
// Waits for a silent shard only until its clock can no longer be ahead.
void ExchangeTimes(Node& node, const std::vector<std::string>& collections, MonotonicTime deadline);

// kNotFound lists the shards that exist.
absl::Status CheckShardExists(const Node& node, const std::string& name);
// Refuses a move if the source or the target does not answer. Such a move could not begin, and would block its chunk
// until both shards are back, even if it is aborted.
absl::Status CheckAnswers(Node& node, const std::string& source, const std::string& target, MonotonicTime deadline);

// What a replica says about itself; nullopt: no answer in time.
struct ReplicaAnswer {
  v1::ShardReplica replica;
  std::optional<v1::DescribeResponse> report;
};
// Asks all replicas of a shard at once, whether they lead or not.
std::vector<ReplicaAnswer> AskReplicas(rpc::ChannelPool* pool, const v1::Shard& shard, std::chrono::milliseconds limit,
                                       const v1::DescribeRequest& request = {});
// Call it first if a replica's silence is an error, and nobody asks again (net/rpc/reconnect.h). Blocks.
void ReconnectReplicas(rpc::ChannelPool* pool, const v1::Shard& shard);

// kUnavailable if calls were ended because this node is shutting down. Missing reports then say nothing about the
// shards.
absl::Status NotCutOff(const ShardReports& reports);

// A shard's records for a chunk of the map, in key order: those of the copy that together fill the range exactly. There
// are several if the shard has applied a split that the map does not contain, perhaps because the metadata leader was
// lost before it recorded the split. Empty if there are none or a part is missing. The pointers refer to `report`.
std::vector<const v1::OwnedChunk*> PartsOf(const v1::DescribeResponse& report, uint32_t copy,
                                           const v1::KeyRange& range);
// Adds modulo 2^128.
void AddDigest(const v1::Digest& digest, v1::Digest* sum);
// The digest of all parts together.
v1::ChunkDigest SumOf(const std::vector<const v1::OwnedChunk*>& parts);

}  // namespace terrane::metadata
