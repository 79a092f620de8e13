#include "raft/replication/peer_lane.h"

#include <pthread.h>

#include <chrono>
#include <utility>

#include "common/base/endpoint.h"
#include "common/base/status.h"
#include "net/frames/feed_sender.h"
#include "net/rpc/address_map.h"
#include "net/rpc/channel.h"
#include "net/rpc/credentials.h"
#include "raft/log_view.h"
#include "raft/replication/wire.h"

namespace terrane::replication {
namespace {

// The pause between two attempts to reach a peer. Batches that arrive in it are dropped, because they would be out of
// date.
constexpr auto kPause = std::chrono::milliseconds(50);
// How long the first batch waits for a connection. If connecting takes longer, it continues during the next attempts.
constexpr auto kConnectPatience = std::chrono::milliseconds(200);

// The caller of Send holds the lock of its log, so the thread sends what is larger.
constexpr uint64_t kMostBytesAtOnce = 32 << 10;

constexpr std::chrono::seconds kFirstTimeByGrpc{10};

uint64_t CostOf(const PeerBatch& batch) {
  uint64_t cost = 128;
  for (const raft::Message& message : batch.messages) {
    cost += 128;
    for (const raft::Entry& entry : message.entries) cost += raft::Cost(entry);
  }
  return cost;
}

}  // namespace

PeerLane::PeerLane(std::string endpoint, rpc::TlsFiles tls, uint64_t max_queued_bytes, std::string own_address)
    : endpoint_(std::move(endpoint)),
      tls_files_(std::move(tls)),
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
    if (lent_feed_ != nullptr && queue_.empty() && bytes <= kMostBytesAtOnce && lent_feed_->IsAlive()) {
      if (lent_feed_->SendAtOnce(ToProto(std::move(batch)))) return;
      lent_feed_ = nullptr;
    } else {
      queued_bytes_ += bytes;
      queue_.push_back(std::move(batch));
    }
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

bool PeerLane::AwaitBatches(frames::FeedSender* feed) {
  std::unique_lock lock(mutex_);
  lent_feed_ = feed;
  wake_.wait(lock, [&] { return stop_ || !queue_.empty() || lent_feed_ != feed; });
  lent_feed_ = nullptr;
  return !stop_;
}

std::deque<PeerBatch> PeerLane::TakeBatches() {
  std::lock_guard lock(mutex_);
  queued_bytes_ = 0;
  return std::exchange(queue_, {});
}

void PeerLane::Run() {
  pthread_setname_np(pthread_self(), "peer-lane");
  // A peer that starts or stops just now also seems not to know frames. So they are tried again, less and less often.
  std::chrono::seconds by_grpc = kFirstTimeByGrpc;
  while (AwaitBatches()) {
    const absl::StatusOr<bool> fed = Feed();
    if (fed.ok()) by_grpc = kFirstTimeByGrpc;
    if (fed.value_or(false)) continue;
    if (absl::IsUnimplemented(fed.status())) {
      const MonotonicTime until = Clock::System()->Now() + by_grpc;
      Stream(until);
      if (Clock::System()->Now() >= until) {
        by_grpc *= 2;
        continue;
      }
    }
    std::unique_lock lock(mutex_);
    wake_.wait_for(lock, kPause, [this] { return stop_.load(); });
    queue_.clear();
    queued_bytes_ = 0;
  }
}

absl::StatusOr<bool> PeerLane::Feed() {
  if (tls_ == nullptr) {
    TERRANE_ASSIGN_OR_RETURN(tls_, rpc::TlsOfClient(tls_files_));
  }
  TERRANE_ASSIGN_OR_RETURN(frames::FeedSender feed, frames::FeedSender::Open({rpc::MappedAddress(endpoint_),
                                                                              HostOf(endpoint_), tls_.get(), &stop_}));
  channel_.reset();
  for (bool first = true; AwaitBatches(first ? nullptr : &feed);) {
    // The peer may have restarted while this lane was idle, and the batches may be votes.
    if (!feed.IsAlive()) return !first;
    if (!feed.Flush()) return false;
    for (PeerBatch& batch : TakeBatches()) {
      if (std::exchange(first, false)) batch.address = own_address_;
      if (!feed.Add(ToProto(std::move(batch)))) return false;
    }
    if (!feed.Flush()) return false;
  }
  return false;
}

void PeerLane::Stream(MonotonicTime until) {
  if (channel_ == nullptr)
    channel_ =
        std::make_unique<rpc::PeerChannel>(endpoint_, rpc::ChannelOptions{.tls = tls_files_, .own_connection = true});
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
  for (bool first = true, is_open = true; is_open && AwaitBatches() && Clock::System()->Now() < until;) {
    for (PeerBatch& batch : TakeBatches()) {
      if (std::exchange(first, false)) batch.address = own_address_;
      is_open = is_open && channel_->Get() == channel && writer->Write(ToProto(std::move(batch)));
    }
  }
  {
    std::lock_guard lock(mutex_);
    context_ = nullptr;
  }
  context.TryCancel();
  (void)writer->Finish();  // Raft notices by itself that a peer is away, so the error is not needed
}

}  // namespace terrane::replication
