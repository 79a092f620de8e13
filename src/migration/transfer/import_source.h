// Reads from the source of a move: calls the ShardExport services of the source shard's replicas.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::rpc {
class ChannelPool;
}

namespace terrane::shard {

// Sent in a call's metadata: the replica must refuse if it leads, or has not heard from its leader recently.
inline constexpr const char* kFromFollowerKey = "terrane-from-follower";

// Thread-safe; the calls block. Each call asks one replica, chosen by SourceChoice. If it fails, the next call asks
// another. ReadSegment and HashRange may take as long as the replica sends messages; one that is silent for too long
// counts as failed (kUnavailable).
class ImportSource {
 public:
  virtual ~ImportSource() = default;

  // `on_batch` may take data out of the batch. If it returns an error, the call ends with that error.
  virtual absl::Status ReadSegment(const terrane::v1::ReadSegmentRequest& request,
                                   const std::function<absl::Status(terrane::v1::SegmentBatch*)>& on_batch) = 0;
  // If `on_digest` returns kDataLoss with DIGEST_MISMATCH, the replica counts as damaged, and others are asked first. If
  // there are others, the call returns kUnavailable.
  virtual absl::Status HashRange(const terrane::v1::HashRangeRequest& request,
                                 const std::function<absl::Status(const terrane::v1::RangeDigest&)>& on_digest) = 0;
  // Waits up to request.wait_ms() for new entries. Interrupt ends the wait if `interruptible` is set.
  virtual absl::StatusOr<terrane::v1::OplogBatch> ReadOplog(const terrane::v1::ReadOplogRequest& request,
                                                            bool interruptible) = 0;
  // For the last entries before a fence: asks the leader, which has them first.
  virtual absl::StatusOr<terrane::v1::OplogBatch> ReadOplogOfLeader(const terrane::v1::ReadOplogRequest& request) {
    return ReadOplog(request, /*interruptible=*/false);
  }

  // Asks the leader.
  virtual absl::StatusOr<terrane::v1::MirrorResponse> Mirror(const terrane::v1::MirrorRequest&) {
    return absl::UnimplementedError("this source mirrors no reads");
  }

  virtual absl::StatusOr<terrane::v1::MarksPage> ReadMarks(const terrane::v1::ReadMarksRequest&) {
    return absl::UnimplementedError("this source has no marks");
  }

  // Ends the running interruptible ReadOplog, or else the next one, with kCancelled.
  virtual void Interrupt() = 0;
  // Ends all running and later calls with kCancelled.
  virtual void Stop() = 0;
  virtual void SetEndpoints(std::vector<std::string> endpoints) = 0;
};

// How long a replica may be silent. The time in which the caller works on a message does not count.
struct SourcePatience {
  // Before the first message, because the call may wait for a thread, and for replicas of older versions, which send
  // nothing while they hash a long sub-range.
  std::chrono::milliseconds first{300000};
  std::chrono::milliseconds next{20000};
};

// Uses gRPC. `pool` must outlive the result.
std::unique_ptr<ImportSource> MakeGrpcImportSource(rpc::ChannelPool* pool, std::vector<std::string> endpoints,
                                                   const SourcePatience& patience = {});

}  // namespace terrane::shard
