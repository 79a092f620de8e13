// A connection to a peer, with a bounded queue and a thread. Batches travel in frames, or by gRPC to an older version.
// Includes gRPC, so only grpc_transport.cc uses this header.
#pragma once

#include <grpcpp/grpcpp.h>

#include <atomic>
#include <condition_variable>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "net/frames/feed_sender.h"
#include "net/frames/tls.h"
#include "net/rpc/peer_channel.h"
#include "raft/replication/transport.h"
#include "terrane/v1/raft.stubs.h"

namespace terrane::replication {

// Thread-safe.
class PeerLane {
 public:
  PeerLane(std::string endpoint, rpc::TlsFiles tls, uint64_t max_queued_bytes, std::string own_address);
  ~PeerLane();
  // Does not block. Sends a small batch itself if the connection is idle. Drops the batch if the queue is full.
  void Send(PeerBatch batch);
  // Ends the stream, drops waiting batches and waits for the thread. May be called twice.
  void Stop();

 private:
  void Run();
  // These two send batches until the connection ends, the peer moves, or Stop is called. This one returns whether the
  // waiting batches should get a new connection at once, or the error of FeedSender::Open.
  absl::StatusOr<bool> Feed();
  void Stream(MonotonicTime until);
  // Waits for batches, and lends `feed` to Send meanwhile, unless it is null. False: Stop was called.
  bool AwaitBatches(frames::FeedSender* feed = nullptr);
  std::deque<PeerBatch> TakeBatches();

  const std::string endpoint_;
  const rpc::TlsFiles tls_files_;
  std::shared_ptr<const frames::Tls> tls_;  // this field and the next: made by the thread, when it needs them
  std::unique_ptr<rpc::PeerChannel> channel_;
  const uint64_t max_queued_bytes_;
  const std::string own_address_;
  std::mutex mutex_;
  std::condition_variable wake_;
  std::deque<PeerBatch> queue_;
  uint64_t queued_bytes_ = 0;
  frames::FeedSender* lent_feed_ = nullptr;  // Send gives it back if it could not send all
  std::atomic<bool> stop_ = false;           // set under mutex_
  grpc::ClientContext* context_ = nullptr;   // of the current stream
  std::thread thread_;
};

}  // namespace terrane::replication
