// Compares the wall clock of this process with the others: sends its vote to the leader of the metadata service every
// second, and gives the verdict to ClusterClock::OfProcess(). The same calls tell all processes when hybrid time runs ahead.
// Each process has one link, which also writes the metrics of its clock. Includes gRPC, so include it in .cc files only.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "common/base/hybrid_clock.h"
#include "common/runtime/cluster_clock.h"
#include "common/runtime/loop_thread.h"
#include "common/runtime/metrics.h"
#include "net/rpc/leader_client.h"
#include "terrane/v1/metadata.pb.h"

namespace terrane::rpc {

class ClockLink {
 public:
  // All pointers must outlive the link. The functions run on its thread.
  struct Options {
    std::string endpoint;  // of this process
    HybridClock* hybrid = nullptr;
    ChannelPool* pool = nullptr;
    std::function<std::vector<std::string>()> metadata;  // returns the endpoints of the metadata service
    // For a metadata node: answers without a call, or returns false if it does not lead. May be null.
    std::function<bool(const v1::CompareClocksRequest&, v1::CompareClocksResponse*)> answer_here = nullptr;
  };

  explicit ClockLink(Options options);
  ~ClockLink() { Stop(); }

  // Cancels the running call and waits for the thread. May be called twice.
  void Stop();

 private:
  // One call.
  struct Exchange {
    v1::CompareClocksRequest request;
    v1::CompareClocksResponse answer;
    MonotonicTime looked{0};  // when the vote was read from the clock
    MonotonicTime sent{0};
    MonotonicTime received{0};
  };

  void Run();
  // Whether the leader should hear of something, or may know something, before the next call is due.
  bool HasNews(const ClockTrust& trust);
  // Both return the time until the next call.
  std::chrono::milliseconds Compare();
  std::chrono::milliseconds TakeAnswer(const Exchange& exchange);
  void BeginExchange(Exchange* exchange);
  void LogChanges(const ClockTrust& trust);
  void WriteMetrics(metrics::Page* page) const;

  const Options options_;
  ClusterClock& clock_ = ClusterClock::OfProcess();
  const std::string machine_;
  const std::string process_;
  const MonotonicTime started_ = clock_.Now();
  LeaderClient client_;
  // Only the thread uses these:
  uint64_t poll_ = 0;  // to whose clock bridge_ leads
  ClockBridge bridge_;
  MonotonicTime looked_{0};           // for the last vote
  std::optional<WallTime> told_run_;  // how far the leader knows that hybrid time runs ahead
  bool was_suspect_ = false;
  bool was_ahead_ = false;

  const metrics::Source metrics_{[this](metrics::Page* page) { WriteMetrics(page); }};
  LoopThread loop_;
};

}  // namespace terrane::rpc
