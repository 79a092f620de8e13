#include "raft/replication/grpc_transport.h"

#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <condition_variable>
#include <map>
#include <mutex>
#include <thread>

#include "common/base/status.h"
#include "common/runtime/executor.h"
#include "net/rpc/channel.h"
#include "net/rpc/distances.h"
#include "net/rpc/status.h"
#include "raft/replication/checkpoint_sink.h"
#include "raft/replication/peer_lane.h"
#include "raft/replication/peer_service.h"
#include "raft/replication/transport_switch.h"

namespace terrane::replication {
namespace {

constexpr std::chrono::milliseconds kWatch{50};

// Cancels a call if the peer has sent nothing for too long, or if `*cancelled` becomes true. Each call has its own
// Watchdog, which has its own thread.
class Watchdog {
 public:
  Watchdog(grpc::ClientContext* context, std::chrono::milliseconds silence, const std::atomic<bool>* cancelled)
      : thread_([this, context, silence, cancelled] {
          std::unique_lock lock(mutex_);
          while (!over_) {
            wake_.wait_for(lock, kWatch);
            silent_ = std::chrono::steady_clock::now() - heard_ > silence;
            if (silent_ || *cancelled) return context->TryCancel();
          }
        }) {}
  ~Watchdog() {
    {
      std::lock_guard lock(mutex_);
      over_ = true;
      wake_.notify_one();
    }
    thread_.join();
  }
  void Heard() {
    std::lock_guard lock(mutex_);
    heard_ = std::chrono::steady_clock::now();
  }
  bool silent() {
    std::lock_guard lock(mutex_);
    return silent_;
  }

 private:
  std::mutex mutex_;
  std::condition_variable wake_;
  std::chrono::steady_clock::time_point heard_ = std::chrono::steady_clock::now();
  bool silent_ = false;
  bool over_ = false;
  std::thread thread_;
};

class GrpcTransportImpl : public GrpcTransport {
 public:
  explicit GrpcTransportImpl(GrpcTransportOptions options)
      : options_(std::move(options)),
        file_system_(options_.file_system != nullptr ? options_.file_system : FileSystem::System()),
        service_(options_.identity, file_system_, options_.checkpoint_bytes_per_second, options_.clock,
                 options_.start_again) {
    if (options_.peers != nullptr) options_.peers->Add(options_.identity.group, &service_);
  }
  ~GrpcTransportImpl() override { Stop(); }

  grpc::Service* service() override { return options_.peers == nullptr ? &service_ : nullptr; }

  void Start(PeerReceiver* receiver) override {
    service_.Open(receiver);
    std::lock_guard lock(mutex_);
    for (const Member& member : options_.members) Connect(member);
  }

  void SetMember(const Member& member) override {
    std::lock_guard lock(mutex_);
    if (stopped_) return;
    if (const auto known = peers_.find(member.replica); known != peers_.end()) {
      if (known->second.address == member.address) return;
      // Its lanes may be waiting for a connection to the old address, and the caller must not wait for them.
      (void)closing_.Post([replaced = std::make_shared<Peer>(std::move(known->second))] { *replaced = {}; });
      peers_.erase(known);
    }
    Connect(member);
  }

  void Stop() override {
    service_.Close();
    std::map<ReplicaId, Peer> peers;
    {
      std::lock_guard lock(mutex_);
      stopped_ = true;
      peers.swap(peers_);
      if (fetch_ != nullptr) fetch_->TryCancel();
    }
    for (auto& [id, peer] : peers) {
      peer.urgent->Stop();
      peer.bulk->Stop();
    }
    closing_.Stop();
  }

  void Send(PeerBatch batch, bool urgent) override {
    std::lock_guard lock(mutex_);
    auto it = peers_.find(batch.to);
    if (it == peers_.end()) return;
    (urgent ? it->second.urgent : it->second.bulk)->Send(std::move(batch));
  }

  void SortNearestFirst(std::vector<ReplicaId>* peers) override {
    std::map<ReplicaId, std::string> addresses;
    std::vector<std::string> all;
    for (const std::lock_guard lock(mutex_); const ReplicaId id : *peers) {
      if (peers_.contains(id)) all.push_back(addresses[id] = peers_.at(id).address);
    }
    if (all.size() < 2) return;
    rpc::AwaitDistances(all);
    terrane::SortNearestFirst(peers, [&](ReplicaId id) {
      return addresses.contains(id) ? rpc::KnownDistance(addresses.at(id)) : kUnknownDistance;
    });
  }

  absl::Status FetchCheckpoint(ReplicaId from, Position at_least, CheckpointSink* sink,
                               const std::atomic<bool>* cancelled) override {
    grpc::ClientContext context;
    std::shared_ptr<v1::RaftTransport::Stub> stub;
    {
      std::lock_guard lock(mutex_);
      if (stopped_) return absl::CancelledError("the log of this replica is stopping");
      auto it = peers_.find(from);
      if (it == peers_.end()) return Unavailable("the address of replica ", from.value(), " is not known");
      stub = v1::RaftTransport::NewStub(it->second.checkpoints->Get());
      fetch_ = &context;
    }
    const CheckpointPlace place = sink->Place();
    v1::FetchCheckpointRequest request;
    request.set_cluster(options_.identity.cluster);
    request.set_group(options_.identity.group);
    request.set_from(options_.identity.replica.value());
    request.set_to(from.value());
    request.set_at_least(at_least.value());
    request.set_resume_id(place.id);
    request.set_resume_file(place.file);
    request.set_resume_offset(place.offset);
    request.set_stores_progress(place.stored);
    request.set_feature_level(options_.feature_level);
    v1::CheckpointChunk chunk;
    absl::Status taken;
    grpc::Status finished;
    bool silent = false;
    {
      Watchdog watchdog(&context, options_.checkpoint_silence, cancelled);
      auto reader = stub->FetchCheckpoint(&context, request);
      while (taken.ok() && !*cancelled && reader->Read(&chunk)) {
        watchdog.Heard();
        taken = sink->Take(chunk);
      }
      if (!taken.ok() || *cancelled) context.TryCancel();
      finished = reader->Finish();
      silent = watchdog.silent();
    }
    {
      std::lock_guard lock(mutex_);
      fetch_ = nullptr;
    }
    TERRANE_RETURN_IF_ERROR(taken);
    if (*cancelled) return absl::CancelledError("the log of this replica is stopping");
    if (silent) return Unavailable("the peer has sent nothing for ", options_.checkpoint_silence.count(), " ms");
    absl::Status status = rpc::FromGrpc(finished);
    // For the caller, these codes mean that this replica is stopping or that its own disk is full. Here they come from
    // the peer.
    const bool of_the_peer = absl::IsCancelled(status) || absl::IsResourceExhausted(status);
    return of_the_peer ? Unavailable(MessageOf(status)) : status;
  }

 private:
  struct Peer {
    std::string address;
    std::unique_ptr<PeerLane> urgent;
    std::unique_ptr<PeerLane> bulk;
    std::shared_ptr<rpc::PeerChannel> checkpoints;
  };

  // Requires mutex_.
  void Connect(const Member& member) {
    if (member.replica == options_.identity.replica || member.address.empty()) return;
    const auto own = std::ranges::find(options_.members, options_.identity.replica, &Member::replica);
    const std::string own_address = own == options_.members.end() ? "" : own->address;
    Peer& peer = peers_[member.replica];
    peer.address = member.address;
    peer.urgent = std::make_unique<PeerLane>(member.address, options_.tls, options_.max_urgent_bytes, own_address);
    peer.bulk = std::make_unique<PeerLane>(member.address, options_.tls, options_.max_bulk_bytes, own_address);
    peer.checkpoints = Channel(member.address);
  }

  std::shared_ptr<rpc::PeerChannel> Channel(const std::string& address) const {
    rpc::ChannelOptions channel;
    channel.tls = options_.tls;
    channel.own_connection = true;
    return std::make_shared<rpc::PeerChannel>(address, channel);
  }

  const GrpcTransportOptions options_;
  FileSystem* const file_system_;
  PeerService service_;
  std::mutex mutex_;
  bool stopped_ = false;
  std::map<ReplicaId, Peer> peers_;
  grpc::ClientContext* fetch_ = nullptr;  // of the current fetch; there is only one at a time
  Executor closing_{"old-lanes", 1};
};

}  // namespace

std::unique_ptr<GrpcTransport> MakeGrpcTransport(GrpcTransportOptions options) {
  return std::make_unique<GrpcTransportImpl>(std::move(options));
}

}  // namespace terrane::replication
