// The service RaftTransport of one group: takes what peers send, and gives them checkpoints. Includes gRPC, so only the
// transport uses this header.
#pragma once

#include <grpcpp/grpcpp.h>

#include <mutex>
#include <set>
#include <string>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "common/base/rate_limiter.h"
#include "common/runtime/executor.h"
#include "net/frames/feed.h"
#include "net/rpc/stream.h"
#include "raft/replication/file_system.h"
#include "raft/replication/replicated_log.h"
#include "raft/replication/transport.h"
#include "terrane/v1/raft.stubs.h"

namespace terrane::replication {

// Passes what peers send to the log while it runs. Thread-safe.
class Gate {
 public:
  void Open(PeerReceiver* receiver) {
    const MutexLock lock(mutex_);
    receiver_ = receiver;
  }
  // After this returns, no call to the receiver is running, and none will begin.
  void Close() { Open(nullptr); }
  // Calls `fn` with the receiver. False: closed.
  template <typename Fn>
  bool With(Fn fn) {
    const MutexLock lock(mutex_);
    if (receiver_ == nullptr) return false;
    fn(receiver_);
    return true;
  }

 private:
  Mutex mutex_;
  PeerReceiver* receiver_ ABSL_GUARDED_BY(mutex_) = nullptr;
};

class IncomingStream;

// The incoming streams, so that they can be ended when the log stops. Thread-safe.
class IncomingStreams {
 public:
  bool Add(IncomingStream* stream);
  void Remove(IncomingStream* stream);
  void Open();
  void EndAll();

 private:
  // Not checked, because it is recursive: a stream that EndAll ends may remove itself at once.
  std::recursive_mutex mutex_;
  bool open_ = false;
  std::set<IncomingStream*> streams_;
};

// Reads the batches that one peer sends in frames.
class IncomingFeed {
 public:
  static constexpr std::string_view kMethod = "/terrane.v1.RaftTransport/Send";

  // False: it is no batch.
  bool Parse(std::string_view message);
  const v1::RaftBatch& batch() const { return batch_; }
  const std::string& address() const { return address_; }  // of the peer

 private:
  friend class PeerService;

  v1::RaftBatch batch_;
  std::string address_;
  uint64_t opening_ = 0;  // of the log that has got the address
};

// Batches come in frames, or by gRPC from peers of older versions.
class PeerService final : public v1::RaftTransport::CallbackService, public frames::FeedReceiver {
 public:
  PeerService(Identity identity, FileSystem* file_system, uint64_t checkpoint_bytes_per_second, Clock* clock,
              std::function<void()> start_again);

  void Open(PeerReceiver* receiver);
  void Close();

  std::string_view feed_method() const override { return IncomingFeed::kMethod; }
  Take OpenFeed() override;
  // Passes on the feed's batch, or drops it if the log does not run.
  void TakeBatch(IncomingFeed* feed);

  grpc::ServerReadReactor<v1::RaftBatch>* Send(grpc::CallbackServerContext* context,
                                               v1::RaftBatchSummary* summary) override;
  grpc::ServerWriteReactor<v1::CheckpointChunk>* FetchCheckpoint(grpc::CallbackServerContext* context,
                                                                 const v1::FetchCheckpointRequest* request) override;
  grpc::ServerUnaryReactor* Describe(grpc::CallbackServerContext* context, const v1::DescribeLogRequest* request,
                                     v1::LogReport* report) override;
  grpc::ServerUnaryReactor* ContinueAlone(grpc::CallbackServerContext* context, const v1::ContinueAloneRequest* request,
                                          v1::ContinueAloneResponse* response) override;

 private:
  friend class IncomingStream;
  // Calls `fn` with the log, if this is a replica of the group and its log runs.
  absl::Status WithLog(const std::string& group, const std::function<absl::Status(PeerReceiver*)>& fn);
  absl::Status WaitTurn(uint64_t bytes, const rpc::ServerStream<v1::CheckpointChunk>& stream);

  const Identity identity_;
  FileSystem* const file_system_;
  const std::function<void()> start_again_;
  Gate gate_;
  std::atomic<uint64_t> opening_{0};  // differs for each log of this process
  IncomingStreams streams_;
  const uint64_t checkpoint_bytes_per_second_;  // of all streams together; 0: no limit
  Clock* const clock_;
  Mutex wait_mutex_;
  RateLimiter limiter_ ABSL_GUARDED_BY(wait_mutex_);
  ConditionVariable closed_;
  bool open_ ABSL_GUARDED_BY(wait_mutex_) = false;
  Executor executor_;  // destroyed first, because its tasks use the other members
};

// The reactor for a stream of a caller that the server's gate refuses. Null: it is admitted.
grpc::ServerReadReactor<v1::RaftBatch>* RefuseStranger(grpc::CallbackServerContext* context);

// One stream from one peer. Its callbacks pass the batches on and do not wait for them to be handled.
class IncomingStream final : public grpc::ServerReadReactor<v1::RaftBatch> {
 public:
  // Finds the service of a group; null: there is none here.
  using Find = std::function<PeerService*(const v1::RaftBatch& first)>;

  explicit IncomingStream(PeerService* service) { Begin(service); }
  // The first batch names the group.
  explicit IncomingStream(Find find) : find_(std::move(find)) { StartRead(&batch_); }

  void OnReadDone(bool ok) override;
  void OnCancel() override { End(); }
  void OnDone() override;
  void End();

 private:
  void Begin(PeerService* service);

  const Find find_;
  PeerService* service_ = nullptr;
  v1::RaftBatch batch_;
  std::atomic<bool> ended_{false};
};

}  // namespace terrane::replication
