// Where collections lie, as the sharding commands read it.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/mongo/command.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::mongo {

inline constexpr int64_t kBytesOfMebibyte = int64_t{1} << 20;

// These commands have the full name of the collection as their value.
void ReadFullName(Command& command);
// Both check the arguments first.
Task OpenWithNewRoutes(Command& command, std::shared_ptr<const proxy::OpenCollection>* collection);
Task OpenSharded(Command& command, std::shared_ptr<const proxy::OpenCollection>* collection);
bool IsKnownAsSharded(const Command& command);

// The records have zones and options for the balancer, which routes lack. The command's own right covers them, also if
// its user may not list the collections. `name` is empty for all; the answer may have further ones.
Task FetchRecords(Command& command, std::string_view name, v1::ListCollectionsResponse* records);
// Of command.collection.
Task FetchRecord(Command& command, v1::Collection* record);
inline bool LooksUnsharded(const v1::Collection& record) {
  return record.unsharded() || record.spread();
}
// Changes those options of the collection that are set.
Task ConfigureBalancing(Command& command, const std::string& collection, const v1::BalancingOptions& options);

Task FetchShards(Command& command, v1::ListShardsResponse* shards);
absl::Status CheckKnownShard(const Command& command, std::string_view name);
// By database. The primary shard is one with an unsharded collection, if there is any.
std::map<std::string, std::string> PrimaryShards(const routing::ChunkMap& map);

// An empty bound is the beginning or the end of all keys.
absl::StatusOr<KeyRange> ReadKeyRange(const document::ShardKeyPattern& pattern, std::string_view min,
                                      std::string_view max);
// The chunks that overlap the range, in key order.
std::vector<routing::ChunkRoute> KnownChunks(const Command& command, CollectionId collection,
                                             const KeyRange& range = {});

}  // namespace terrane::mongo
