// Checks and proposes what operators ask of a resharding. All functions block.
#pragma once

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::metadata {

class Node;
class Resharder;

absl::StatusOr<v1::ReshardingStatus> StartResharding(Node& node, const v1::ReshardRequest& request,
                                                     MonotonicTime deadline);
// For the balancer: begins to bring a collection that it has spread to one shard. `note` is for its history.
absl::Status TakeBackSpread(Node& node, const std::string& name, const std::string& shard, const std::string& note,
                            MonotonicTime deadline);
// Spreads the collection by this key, which is {_id: 1} or a document::ShardKeyPattern::OfSpread. It may be repeated.
absl::Status SpreadByResharding(Node& node, const std::string& name, const std::string& key, bool by_balancer,
                                const std::string& note, MonotonicTime deadline);
absl::StatusOr<v1::ReshardingStatus> SteerResharding(Node& node, const v1::SteerReshardingRequest& request,
                                                     MonotonicTime deadline);
absl::StatusOr<v1::ReshardingStatus> ShowResharding(Node& node, const Resharder& resharder, const std::string& name,
                                                    MonotonicTime deadline);

}  // namespace terrane::metadata
