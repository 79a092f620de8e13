// Keeps a RouteTable up to date. It reads a Watch stream from the metadata leader, opens a new one when it breaks, and
// fetches all routes on request. While the metadata service is away, the proxy continues with the routes that it has.
//
// A frozen leader breaks no stream. So the watcher pings it, and looks for another leader if it does not answer.
#pragma once

#include <atomic>
#include <condition_variable>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "cluster/access/query_blocks.h"
#include "cluster/access/user_directory.h"
#include "cluster/routing/route_table.h"
#include "common/base/clock.h"
#include "common/base/hybrid_clock.h"
#include "common/runtime/timer.h"
#include "net/rpc/leader_client.h"
#include "proxy/route/route_refresher.h"

namespace terrane::proxy {

class OwnCluster;
class Questions;
class TransactionGate;

// Thread-safe.
class MetadataWatcher final : public RouteRefresher {
 public:
  // The pointers must outlive this object. `on_nodes` gets the addresses of the metadata nodes when the
  // service names them, on the watcher's thread.
  MetadataWatcher(rpc::LeaderClient* client, OwnCluster* cluster, routing::RouteTable* table,
                  access::UserDirectory* users, access::QueryBlocks* blocks, Timer* timer, HybridClock* hybrid,
                  std::function<void(std::vector<std::string>)> on_nodes)
      : client_(client),
        cluster_(cluster),
        table_(table),
        users_(users),
        blocks_(blocks),
        timer_(timer),
        hybrid_(hybrid),
        on_nodes_(std::move(on_nodes)) {}
  // Calls Stop().
  ~MetadataWatcher() override;

  // Starts two threads. Call it once; requests wait until then. The metadata service learns the proxy's address and
  // feature level. `questions` gets those of other proxies, and reshardings close `gate`, until Stop. `on_away` is called after each refresh
  // that finds no leader, and must not block.
  void Start(std::string endpoint, uint32_t feature_level, Questions* questions, TransactionGate* gate,
             std::function<void()> on_away);

  // `then` is called on a thread of the watcher or timer.
  void Refresh(MonotonicTime deadline, std::function<void(absl::Status)> then) override;
  void RefreshIfIdle() override;
  void NoteOldRead(CollectionId collection) override;
  bool IsServiceAway() const override { return is_away_; }

  // Answers all waiting refreshes with CANCELLED. May be called twice.
  void Stop();

 private:
  // Adds `then` to the next refresh.
  void Enqueue(std::function<void(absl::Status)> then);
  void WatchLoop();
  // Reads a stream until it breaks.
  absl::Status WatchOnce(const std::string& endpoint);
  // Holds new transactions while a resharding switches. Returns false if one begins to, and some stay open.
  bool SpareTransactions(const v1::WatchEvent& event);
  void RefreshLoop();
  // Whether there is no stream, or the node that sends it leaves a ping unanswered.
  bool StreamIsSilent();
  absl::Status RefreshOnce();
  bool Pause(std::chrono::nanoseconds pause);

  rpc::LeaderClient* const client_;
  OwnCluster* const cluster_;
  routing::RouteTable* const table_;
  access::UserDirectory* const users_;  // gets each event before the table, so there are never routes without users
  access::QueryBlocks* const blocks_;   // gets each event before the users, because they let the first request in
  Timer* const timer_;
  HybridClock* const hybrid_;
  const std::function<void(std::vector<std::string>)> on_nodes_;
  std::string endpoint_;  // const after Start, like the next four
  uint32_t feature_level_ = 0;
  Questions* questions_ = nullptr;
  TransactionGate* gate_ = nullptr;
  std::function<void()> on_away_;
  std::atomic<bool> is_away_{false};
  MonotonicTime last_ping_{};                // only the thread of the refreshes uses it
  std::pair<uint64_t, uint32_t> switching_;  // resharding and attempt; only the thread of the stream uses it
  std::mutex mutex_;
  std::condition_variable wake_;
  bool stopping_ = false;
  bool refreshing_ = false;
  std::vector<std::function<void(absl::Status)>> waiting_;
  grpc::ClientContext* watch_context_ = nullptr;
  std::string watched_;  // endpoint of the stream
  std::map<CollectionId, MonotonicTime> old_reads_;
  std::thread watch_thread_;
  std::thread refresh_thread_;
};

}  // namespace terrane::proxy
