// A proxy of the simulated system: the product's ProxyHost. Written anew, because the product's has threads: what asks
// the metadata service for the routes (MetadataWatcher).
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "net/rpc/leader_tracker.h"
#include "proxy/server/proxy_host.h"
#include "simulation/shard/system_serve.h"
#include "simulation/system_cursor.h"
#include "simulation/system_executor.h"
#include "simulation/system_raft.h"

namespace terrane::simulation {

struct SimulatedSystem;

class Proxy final : public Process, public proxy::RouteRefresher, public frames::PeerFinder {
 public:
  Proxy(SimulatedSystem* system, std::string name);

  // A request for documents or transactions. `reply` is called once, unless the proxy dies.
  void Serve(uint16_t method, const google::protobuf::MessageLite& request, Time timeout,
             std::function<void(absl::StatusOr<Message>)> reply);
  // The documents of all pages.
  void Find(const v1::FindRequest& request, Time timeout,
            std::function<void(absl::StatusOr<std::vector<std::string>>)> reply);
  // The pages of a find or a pipeline.
  using PagesDone = std::function<void(absl::StatusOr<std::vector<proxy::FoundPage>>)>;
  void Stream(const v1::FindRequest& request, Time timeout, PagesDone reply);
  void Stream(const v1::AggregateRequest& request, Time timeout, PagesDone reply);
  // It is closed when the proxy dies.
  std::shared_ptr<SimulatedCursor> OpenCursor(const v1::FindRequest& request, proxy::Demand demand,
                                              std::chrono::milliseconds timeout, SimulatedCursor::Reply reply);
  // One step of 20 ms.
  void DoEntryWork(const v1::EntryWork& work, std::function<void(v1::EntryReport)> reply);
  // The hybrid time at which a transaction reads. 0: it has none here.
  uint64_t SnapshotOf(const v1::RetryId& transaction);
  HybridClock& hybrid() { return *hybrid_; }
  // No request reaches this shard before that time.
  void StallLink(const RaftGroup& shard, Time until) { stalled_until_[shard.name] = until; }
  void OnWatchEvent(uint64_t stream, uint64_t number, const v1::WatchEvent& event);

  void OnKill() override;
  void OnBoot() override;

  // proxy::RouteRefresher
  void Refresh(MonotonicTime deadline, std::function<void(absl::Status)> then) override;
  void RefreshIfIdle() override;
  // frames::PeerFinder
  std::shared_ptr<frames::Peer> Find(const std::string& endpoint) override;

 private:
  class Attempt;
  template <typename Request>
  class Pages;

  void Subscribe();
  void Apply(v1::WatchEvent event);
  void BeginRefresh();
  void AskForRoutes(MonotonicTime deadline, std::function<void(absl::Status)> then);
  void Cancel(uint64_t attempt, std::function<void()> task);
  void RunCancels();
  void Answer(const std::function<void()>& answer, const absl::Status& status);

  SimulatedSystem& system_;
  std::map<std::string, Time> stalled_until_;  // by shard
  Budget cursor_memory_{1 << 20};
  // Of this life.
  std::vector<std::weak_ptr<SimulatedCursor>> cursors_;
  std::unique_ptr<HybridClock> hybrid_;
  std::unique_ptr<SimulatedExecutor> executor_;
  std::unique_ptr<SimulatedTimer> timer_;
  std::unique_ptr<proxy::ProxyHost> host_;
  frames::Methods methods_;
  std::map<uint64_t, std::weak_ptr<Attempt>> attempts_;  // requests to shards, in the order of their beginning
  std::map<uint64_t, std::function<void()>> cancels_;    // by attempt
  uint64_t last_attempt_ = 0;

  rpc::LeaderTracker metadata_;
  uint64_t stream_ = 0;
  uint64_t expected_ = 0;                                     // number of the stream's next event
  std::vector<std::function<void(absl::Status)>> refreshes_;  // wait for the next refresh
  bool refreshing_ = false;
};

}  // namespace terrane::simulation
