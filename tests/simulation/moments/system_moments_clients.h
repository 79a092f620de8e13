// The clients of SystemOptions::moments. Each does one thing at a time, and carries its time from proxy to proxy, as drivers do
// with $clusterTime.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "simulation/moments/system_moments_ledger.h"
#include "simulation/system_proxy.h"
#include "terrane/v1/transactions.pb.h"

namespace terrane::simulation {

class MomentClient {
 public:
  using Then = std::function<void()>;

  MomentClient(SimulatedSystem* system, MomentsLedger* ledger, size_t number, uint64_t marked_permille);

  // ---- system_moments_writes.cc ----
  // Changes or deletes the documents; several in one commit. It repeats the request until it knows the outcome.
  void Write(Proxy* proxy, const std::vector<size_t>& documents, Then then);

  // ---- system_moments_reads.cc ----
  // Some kind of search, with all its batches.
  void Search(Proxy* proxy, MomentQuery::Filter filter, Then then);

 private:
  using Answer = absl::StatusOr<Message>;
  using Batch = MomentsLedger::Batch;
  struct Attempt {
    int64_t write = 0;
    std::string first_proxy;
    Then then;
  };
  static constexpr std::chrono::milliseconds kTimeout = 2s;

  static std::string WitnessOf(const Proxy& proxy) { return StrCat(proxy.name(), " in life ", proxy.life()); }
  // Calls `send` when the proxy has accepted the client's time.
  void TellTime(Proxy* proxy, const Then& send);
  void HearTime(Proxy* proxy) { time_ = std::max(time_, proxy->hybrid().Latest()); }

  v1::BulkOperation ChooseOperation(int64_t write, size_t document);
  void BeginWrite(Proxy* proxy, const std::vector<size_t>& documents, Then then);
  void BeginTransaction(Proxy* proxy, const v1::BulkWriteRequest& bulk, const Attempt& attempt);
  template <typename Request>
  void SendUntilAnswered(Proxy* proxy, const Request& request, const Attempt& attempt);
  void AbortEverywhere();

  void BeginSearch(Proxy* proxy, MomentQuery query, Then then);
  Batch NewBatch(const char* kind, const MomentQuery& query) const;
  void Count(Proxy* proxy, const MomentQuery& query, Then then);
  void FindOne(Proxy* proxy, const MomentQuery& query, Then then);
  void Aggregate(Proxy* proxy, const MomentQuery& query, Then then);
  void Find(Proxy* proxy, v1::FindRequest request, Batch batch, Then then);
  void OpenCursor(Proxy* proxy, v1::FindRequest request, Batch batch, Then then);
  // What to do with the cursor's next batch. It also runs if the proxy dies.
  SimulatedCursor::Reply AwaitBatch(Proxy* proxy, Batch batch, Then then);
  void CloseCursor(Proxy* proxy);
  // Tells the ledger. Returns the search's next batch.
  Batch EndBatch(Batch batch, bool is_last);
  // False: the search has failed, as it may.
  bool IsAnswer(Proxy* proxy, const absl::Status& status);

  SimulatedSystem& system_;
  World& world_;
  MomentsLedger& ledger_;
  const std::string name_;
  const uint64_t marked_permille_;
  v1::RetryId id_;
  uint64_t time_ = 0;
  std::shared_ptr<SimulatedCursor> cursor_;
};

}  // namespace terrane::simulation
