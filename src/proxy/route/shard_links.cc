#include "proxy/route/shard_links.h"

#include <grpcpp/channel.h>

#include <algorithm>
#include <mutex>

#include "net/rpc/peer_channel.h"
#include "net/rpc/status.h"

namespace terrane::proxy {
namespace {

// Of requests that travel alone. After a shard has restarted twice, this may be many requests at once.
constexpr int kMostOwnConnections = 64;

rpc::ChannelOptions WithConnections(rpc::ChannelOptions options, int connections) {
  options.connections = connections;
  return options;
}

}  // namespace

size_t ShardLink::replicas() const {
  std::shared_lock lock(mutex_);
  return replicas_.size();
}

std::string ShardLink::Update(const routing::ShardEndpoints& endpoints) {
  tracker_.SetEndpoints(endpoints.replicas);
  replicated_ = endpoints.replicas.size() > 1;
  WithChoice([&](ReplicaChoice& choice) { choice.SetReplicas(endpoints.replicas, endpoints.regions); });
  std::unique_lock lock(mutex_);
  replicas_ = endpoints.replicas;
  // Use the announced leader only if it has changed. An old heartbeat must not replace what the replicas themselves
  // have answered since.
  if (endpoints.leader.empty() || endpoints.leader == announced_leader_) return "";
  announced_leader_ = endpoints.leader;
  absence_.NoteLeader();
  lock.unlock();
  tracker_.Learn(endpoints.leader);
  return endpoints.leader;
}

void ShardLink::Answered(std::string_view endpoint) {
  if (replicated()) tracker_.Learn(endpoint);
  if (!misses_leader_.load(std::memory_order_relaxed)) return;
  const std::unique_lock lock(mutex_);
  absence_.NoteLeader();
  misses_leader_ = false;
}

bool ShardLink::NoteNoLeader(std::string_view endpoint, const absl::Status& status, MonotonicTime now) {
  const std::string hint = rpc::DetailOf(status).value_or(v1::ErrorDetail()).leader_endpoint();
  const std::unique_lock lock(mutex_);
  misses_leader_ = true;
  absence_.NoteFailure(endpoint, rpc::NobodyAnswered(status), now);
  if (hint.empty()) return absence_.IsOutage(replicas_, now);
  // The tracker takes hints only from the replica that it presumes to lead.
  if (absence_.IsOutage(replicas_, now) && endpoint != tracker_.Current()) tracker_.Learn(hint);
  absence_.NoteAlive(hint);
  return false;
}

std::string ShardLink::LeaderOrSurvivor(MonotonicTime now) const {
  std::string leader = Leader();
  if (!misses_leader_.load(std::memory_order_relaxed)) return leader;
  const std::shared_lock lock(mutex_);
  if (!absence_.IsOutage(replicas_, now) || !absence_.IsSilent(leader)) return leader;
  const auto survivor = std::ranges::find_if(replicas_, [this](const auto& one) { return !absence_.IsSilent(one); });
  return survivor != replicas_.end() ? *survivor : leader;
}

std::vector<std::string> ShardLink::SilentReplicas() const {
  const std::shared_lock lock(mutex_);
  return absence_.silent();
}

std::shared_ptr<ShardStub> ShardLink::StubOf(const std::string& endpoint) {
  const std::shared_ptr<grpc::Channel> channel = pool_->Get(endpoint);
  std::unique_lock lock(mutex_);
  std::vector<Stub>& stubs = stubs_[endpoint];
  if (const auto known = std::ranges::find(stubs, channel.get(), &Stub::channel); known != stubs.end())
    return known->stub;
  if (std::ssize(stubs) >= connections_) stubs.erase(stubs.begin());
  stubs.push_back({channel.get(), v1::ShardDocuments::NewStub(channel)});
  return stubs.back().stub;
}

ShardLinks::ShardLinks(rpc::ChannelOptions options, int connections)
    : connections_(std::max(1, connections)), channels_(options), pool_(WithConnections(options, connections)) {}

std::shared_ptr<ShardStub> ShardLinks::OwnConnection(const std::string& endpoint) {
  if (own_connections_.fetch_add(1) >= kMostOwnConnections) {
    --own_connections_;
    return nullptr;
  }
  rpc::ChannelOptions options = channels_;
  options.own_connection = true;
  return {v1::ShardDocuments::NewStub(rpc::PeerChannel(endpoint, options).Get()).release(),
          [this](const ShardStub* stub) {
            delete stub;
            --own_connections_;
          }};
}

ShardLink* ShardLinks::For(std::string_view shard) {
  {
    std::shared_lock lock(mutex_);
    auto it = links_.find(shard);
    if (it != links_.end()) return it->second.get();
  }
  std::unique_lock lock(mutex_);
  auto it = links_.find(shard);
  if (it == links_.end())
    it = links_.emplace(std::string(shard), std::make_unique<ShardLink>(&pool_, connections_)).first;
  return it->second.get();
}

void ShardLinks::Update(const routing::ChunkMap& map,
                        const std::function<void(const ShardLink*, std::string_view leader)>& on_leader) {
  for (const auto& [name, endpoints] : map.shards()) {
    ShardLink* link = For(name);
    if (const std::string leader = link->Update(endpoints); !leader.empty()) on_leader(link, leader);
  }
}

}  // namespace terrane::proxy
