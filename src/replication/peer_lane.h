// A stream to a peer, with a bounded queue and a thread. Includes gRPC, so only grpc_transport.cc uses this header.
#pragma once

#include <grpcpp/grpcpp.h>

#include <condition_variable>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "replication/transport.h"
#include "rpc/peer_channel.h"
#include "terrane/v1/raft.grpc.pb.h"

namespace terrane::replication {

// Thread-safe.
class PeerLane {
 public:
  PeerLane(std::shared_ptr<rpc::PeerChannel> channel, uint64_t max_queued_bytes, std::string own_address);
  ~PeerLane();
  // Does not block. Drops the batch if the queue is full.
  void Send(PeerBatch batch);
  // Ends the stream, drops waiting batches and waits for the thread. May be called twice.
  void Stop();

 private:
  struct Queued {
    PeerBatch batch;
    uint64_t bytes;
  };
  void Run();
  // Writes batches until the stream breaks, the peer moves, or Stop is called.
  void Stream();

  const std::shared_ptr<rpc::PeerChannel> channel_;
  const uint64_t max_queued_bytes_;
  const std::string own_address_;
  std::mutex mutex_;
  std::condition_variable wake_;
  std::deque<Queued> queue_;
  uint64_t queued_bytes_ = 0;
  bool stop_ = false;
  grpc::ClientContext* context_ = nullptr;  // of the current stream
  std::thread thread_;
};

}  // namespace terrane::replication
