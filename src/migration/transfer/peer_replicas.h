// The other replicas of this shard: their segment files and their copies of the data.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::rpc {
class ChannelPool;
}

namespace terrane::shard {

struct PeerReplica {
  ReplicaId replica;
  std::string endpoint;
  bool voter = true;
};

// Thread-safe. Each call asks one replica and blocks. After Stop, running and later calls end with kCancelled.
class PeerReplicas {
 public:
  virtual ~PeerReplicas() = default;

  // The configured replicas without this one. Empty if the shard has only one.
  virtual std::vector<PeerReplica> Others() const = 0;

  // Reads a segment file from `offset` on. kNotFound: that replica does not have it. If `on_data` returns an error, the
  // call ends with that error.
  virtual absl::Status FetchFile(const PeerReplica& peer, CopyId copy, const std::string& name, int64_t offset,
                                 const std::function<absl::Status(std::string_view)>& on_data) = 0;
  virtual absl::StatusOr<terrane::v1::HoldSegmentResponse> HoldSegment(const PeerReplica& peer,
                                                                       const terrane::v1::HoldSegmentRequest& request,
                                                                       std::chrono::milliseconds timeout) = 0;
  // The position of the last entry that the replica has applied.
  virtual absl::StatusOr<Position> Applied(const PeerReplica& peer) = 0;
  // Free space on the replica's disk.
  virtual absl::StatusOr<uint64_t> FreeBytes(const PeerReplica& peer) = 0;
  virtual absl::StatusOr<terrane::v1::AuditResponse> Audit(const PeerReplica& peer,
                                                           const terrane::v1::AuditRequest& request,
                                                           std::chrono::milliseconds timeout) = 0;
  virtual absl::StatusOr<terrane::v1::RunningDigests> RunningDigests(const PeerReplica&,
                                                                     const terrane::v1::RunningDigestsRequest&) {
    return absl::UnimplementedError("these peers compare no digests");
  }

  virtual void Stop() = 0;
};

// Uses gRPC. `pool` must outlive the result. `others` is called on any thread.
std::unique_ptr<PeerReplicas> MakeGrpcPeerReplicas(rpc::ChannelPool* pool,
                                                   std::function<std::vector<PeerReplica>()> others);

}  // namespace terrane::shard
