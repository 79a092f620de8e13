#include "replication/peer_lane.h"

#include <chrono>

#include "raft/log_view.h"
#include "replication/wire.h"
#include "rpc/channel.h"

namespace terrane::replication {
namespace {

// The pause between two attempts to reach a peer. Batches that arrive in it are dropped, because they would be out of
// date.
constexpr auto kPause = std::chrono::milliseconds(50);
// How long the first batch waits for a connection. If connecting takes longer, it continues during the next attempts.
constexpr auto kConnectPatience = std::chrono::milliseconds(200);

uint64_t CostOf(const PeerBatch& batch) {
  uint64_t cost = 128;
  for (const raft::Message& message : batch.messages) {
    cost += 128;
    for (const raft::Entry& entry : message.entries) cost += raft::Cost(entry);
  }
  return cost;
}

}  // namespace

PeerLane::PeerLane(std::shared_ptr<rpc::PeerChannel> channel, uint64_t max_queued_bytes, std::string own_address)
    : channel_(std::move(channel)),
      max_queued_bytes_(max_queued_bytes),
      own_address_(std::move(own_address)),
      thread_([this] { Run(); }) {}

PeerLane::~PeerLane() {
  Stop();
}

void PeerLane::Send(PeerBatch batch) {
  const uint64_t bytes = CostOf(batch);
  {
    std::lock_guard lock(mutex_);
    if (stop_ || (queued_bytes_ + bytes > max_queued_bytes_ && !queue_.empty())) return;
    queued_bytes_ += bytes;
    queue_.push_back({std::move(batch), bytes});
  }
  wake_.notify_one();
}

void PeerLane::Stop() {
  {
    std::lock_guard lock(mutex_);
    stop_ = true;
    if (context_ != nullptr) context_->TryCancel();
  }
  wake_.notify_one();
  if (thread_.joinable()) thread_.join();
}

void PeerLane::Run() {
  std::unique_lock lock(mutex_);
  while (true) {
    wake_.wait(lock, [this] { return stop_ || !queue_.empty(); });
    if (stop_) return;
    lock.unlock();
    Stream();
    lock.lock();
    queue_.clear();
    queued_bytes_ = 0;
    wake_.wait_for(lock, kPause, [this] { return stop_; });
    queue_.clear();
    queued_bytes_ = 0;
  }
}

void PeerLane::Stream() {
  const std::shared_ptr<grpc::Channel> channel = channel_->Get();
  if (!rpc::AwaitConnection(channel.get(), Clock::System()->Now() + kConnectPatience)) return;
  grpc::ClientContext context;
  {
    std::lock_guard lock(mutex_);
    if (stop_) return;
    context_ = &context;
  }
  v1::RaftBatchSummary summary;
  const auto stub = v1::RaftTransport::NewStub(channel);
  std::unique_ptr<grpc::ClientWriter<v1::RaftBatch>> writer = stub->Send(&context, &summary);
  for (bool first = true;; first = false) {
    PeerBatch batch;
    {
      std::unique_lock lock(mutex_);
      wake_.wait(lock, [this] { return stop_ || !queue_.empty(); });
      if (stop_) break;
      batch = std::move(queue_.front().batch);
      queued_bytes_ -= queue_.front().bytes;
      queue_.pop_front();
    }
    if (first) batch.address = own_address_;
    if (channel_->Get() != channel || !writer->Write(ToProto(std::move(batch)))) break;
  }
  {
    std::lock_guard lock(mutex_);
    context_ = nullptr;
  }
  context.TryCancel();
  (void)writer->Finish();  // Raft notices by itself that a peer is away, so the error is not needed
}

}  // namespace terrane::replication
