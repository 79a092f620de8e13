// A proxy without its network: the routes, held requests and repeated calls behind the document API.
#pragma once

#include <chrono>

#include "cluster/routing/route_table.h"
#include "common/base/clock.h"
#include "common/base/random.h"
#include "common/runtime/executor.h"
#include "common/runtime/timer.h"
#include "proxy/document_handlers.h"
#include "proxy/global/recent_holders.h"
#include "proxy/route/catalog.h"
#include "proxy/route/holds.h"
#include "proxy/route/routed_call.h"
#include "proxy/route/shard_links.h"
#include "proxy/statement.h"
#include "proxy/transaction/transaction_handlers.h"
#include "proxy/write/match_queues.h"

namespace terrane::proxy {

// Thread-safe after Start. All pointers must outlive this object.
class ProxyHost {
 public:
  struct Options {
    HoldLimits holds;
    std::chrono::milliseconds default_deadline{10'000};  // for requests without a deadline
    int64_t max_pipeline_bytes = 1 << 30;                // of all running pipelines and sorts
    int64_t max_transaction_bytes = 1 << 30;             // of all open transactions
    rpc::ChannelOptions channels;                        // to the shards
    int connections = 1;                                 // to each replica of a shard
    Clock* clock = Clock::System();
    HybridClock* hybrid = nullptr;  // as in StatementEnvironment
    Executor* executor = nullptr;   // resumes held requests, and merges the results of pipelines
    Timer* timer = nullptr;
    query::SpillSpace* spill = nullptr;  // this one and the next: as in StatementEnvironment
    AdminHook administer = nullptr;
    Random* random = nullptr;                    // for simulations with one thread; null: the system's randomness
    std::function<void()> on_silence = nullptr;  // as in CallEnvironment
    TransactionSizes transaction_sizes{};
    std::string region{};  // this one and the next: as in CallEnvironment
    DistanceOf distance_of = nullptr;
  };
  explicit ProxyHost(Options options);

  // Requests may come afterwards. `frames`: null for gRPC only.
  void Start(RouteRefresher* refresher, frames::PeerFinder* frames);

  // Answers all running and later requests with UNAVAILABLE, soon.
  void Interrupt();
  // After the last request: ends the reads ahead that are still running.
  void Drain();

  routing::RouteTable* table() { return &table_; }
  Catalog* catalog() { return catalog_.get(); }
  ShardLinks* links() { return &links_; }
  CallsInFlight* in_flight() { return &in_flight_; }
  Holds* holds() { return &holds_; }
  const DocumentHandlers* documents() const { return &documents_; }
  Transactions* transactions() { return &transactions_; }
  const StatementEnvironment* statements() const { return &statements_; }
  const TransactionHandlers* transaction_handlers() const { return &transaction_handlers_; }

 private:
  const Options options_;
  Budget pipeline_memory_{options_.max_pipeline_bytes};
  routing::RouteTable table_;
  NameChanges name_changes_;
  ShardLinks links_;
  Holds holds_;
  CallsInFlight in_flight_;
  ProxySession session_;
  MatchQueues match_queues_{options_.timer};
  std::unique_ptr<RecentHolders> recent_holders_ = std::make_unique<RecentHolders>();
  std::unique_ptr<Catalog> catalog_;
  CallEnvironment calls_{};
  StatementEnvironment statements_{};
  const DocumentHandlers documents_{&statements_};
  Transactions transactions_{&statements_, options_.max_transaction_bytes, options_.transaction_sizes};
  const TransactionHandlers transaction_handlers_{&statements_, &transactions_};
};

}  // namespace terrane::proxy
