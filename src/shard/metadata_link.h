// The shard's calls to the metadata service.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "common/base/ids.h"
#include "net/rpc/channel.h"
#include "terrane/v1/metadata.pb.h"

namespace terrane::shard {

// Thread-safe. Each call finds the leader and blocks for at most `timeout`.
class MetadataLink {
 public:
  // What the shard knows of the service, so that one which has been replaced or has lost its data does not answer.
  struct Known {
    uint32_t epoch = 0;
    uint64_t copy_revision = 0;
  };
  // Uses gRPC. `known` may be null.
  static std::unique_ptr<MetadataLink> Connect(std::vector<std::string> endpoints, const rpc::ChannelOptions& options,
                                               std::function<Known()> known = nullptr);
  virtual ~MetadataLink() = default;

  // What has become of a move. Linearizable. An answer without a record proves nothing about a move that is still alive
  // (trap T64).
  virtual absl::StatusOr<terrane::v1::GetMigrationResponse> GetMigration(MigrationId id,
                                                                         std::chrono::milliseconds timeout) = 0;
  virtual absl::StatusOr<terrane::v1::RegisterShardResponse> Register(const terrane::v1::RegisterShardRequest& request,
                                                                      std::chrono::milliseconds timeout) = 0;
  virtual absl::StatusOr<terrane::v1::ShardHeartbeatResponse> Heartbeat(
      const terrane::v1::ShardHeartbeatRequest& request, std::chrono::milliseconds timeout) = 0;
  virtual absl::StatusOr<terrane::v1::FindShardResponse> FindShard(const terrane::v1::FindShardRequest& request,
                                                                   std::chrono::milliseconds timeout) = 0;
  // Replaces the addresses of the metadata nodes.
  virtual void SetEndpoints(std::vector<std::string> endpoints) { (void)endpoints; }
  // Ends running and later calls soon, with CANCELLED.
  virtual void Cancel() = 0;
};

}  // namespace terrane::shard
