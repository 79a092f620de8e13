// Connections to the shards: which replica leads each, and stubs to call it. This header includes gRPC.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <shared_mutex>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/routing/chunk_map.h"
#include "net/rpc/channel.h"
#include "net/rpc/leader_tracker.h"
#include "proxy/route/leader_absence.h"
#include "proxy/route/replica_choice.h"
#include "terrane/v1/shard.stubs.h"

namespace terrane::proxy {

using ShardStub = v1::ShardDocuments::Stub;

// The connection to one shard. Thread-safe; lives as long as its ShardLinks.
class ShardLink {
 public:
  ShardLink(rpc::ChannelPool* pool, int connections) : pool_(pool), connections_(connections) {}
  // The endpoint of the replica that is believed to lead. Empty: no replica is known.
  std::string Leader() const { return tracker_.Current(); }
  // For reads that any replica may answer: runs `use` with the choice among the replicas, under a lock.
  template <typename Use>
  auto WithChoice(Use use) {
    const std::lock_guard lock(choice_mutex_);
    return use(choice_);
  }
  // One of the connections to the endpoint. Makes them at the first call.
  std::shared_ptr<ShardStub> StubOf(const std::string& endpoint);
  // How many replicas can be asked.
  size_t replicas() const;
  // Stores the replicas and the announced leader. Returns the leader's endpoint if it has changed, otherwise "".
  std::string Update(const routing::ShardEndpoints& endpoints);
  // Reports a failed call. Returns true if another leader is known now, so the request can be sent again at once.
  bool Failed(std::string_view endpoint, const absl::Status& status) { return tracker_.Failed(endpoint, status); }
  void Answered(std::string_view endpoint);
  // Reports a failed call to the presumed leader, before Failed. Returns true if the shard seems to have no majority.
  bool NoteNoLeader(std::string_view endpoint, const absl::Status& status, MonotonicTime now);
  // As Leader. But without a majority it is a replica that answers, and so soon says whether there is a leader again.
  std::string LeaderOrSurvivor(MonotonicTime now) const;
  // Those that have not answered since the leader has.
  std::vector<std::string> SilentReplicas() const;
  // Whether the shard has other replicas.
  bool replicated() const { return replicated_.load(std::memory_order_relaxed); }

 private:
  rpc::ChannelPool* const pool_;
  const int connections_;
  rpc::LeaderTracker tracker_;
  std::atomic<bool> replicated_{false};
  mutable std::shared_mutex mutex_;
  std::string announced_leader_;
  std::vector<std::string> replicas_;
  LeaderAbsence absence_;
  std::atomic<bool> misses_leader_{false};  // false: `absence_` is empty, so usual calls need no lock
  struct Stub {
    const grpc::Channel* channel;  // which the stub keeps alive
    std::shared_ptr<ShardStub> stub;
  };
  std::map<std::string, std::vector<Stub>, std::less<>> stubs_;  // the oldest first
  std::mutex choice_mutex_;
  ReplicaChoice choice_;
};

// Thread-safe.
class ShardLinks {
 public:
  // Opens `connections` to each endpoint, because the other side serves each connection on one thread.
  ShardLinks(rpc::ChannelOptions options, int connections);
  // The result is never null.
  ShardLink* For(std::string_view shard);
  // A connection for one request, which ends with the result. Null: there are too many at the moment. This object must
  // outlive the result.
  std::shared_ptr<ShardStub> OwnConnection(const std::string& endpoint);
  // Calls `on_leader` for each shard whose announced leader has changed.
  void Update(const routing::ChunkMap& map,
              const std::function<void(const ShardLink*, std::string_view leader)>& on_leader);

 private:
  const int connections_;
  const rpc::ChannelOptions channels_;
  std::atomic<int> own_connections_{0};
  rpc::ChannelPool pool_;
  std::shared_mutex mutex_;
  std::map<std::string, std::unique_ptr<ShardLink>, std::less<>> links_;
};

}  // namespace terrane::proxy
