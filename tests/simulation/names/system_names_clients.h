// The clients of SystemOptions::names. They use the present and the former names of the collections, and send each request once.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "simulation/names/system_names_ledger.h"
#include "simulation/shard/system_serve.h"
#include "terrane/v1/transactions.pb.h"

namespace terrane::simulation {

class Proxy;
struct SimulatedSystem;

class NamesClients {
 public:
  NamesClients(SimulatedSystem* system, NamesLedger* ledger);

  // Begins a request every few milliseconds, until the system stops.
  void Start();
  bool IsIdle() const { return running_ == 0; }
  uint64_t acknowledged() const { return acknowledged_; }

 private:
  using Answer = absl::StatusOr<Message>;

  std::string SomeName();
  std::string SomeLetter();
  // Adds the number of its write to `writes`.
  v1::BulkOperation Insert(const std::string& name, std::vector<int64_t>* writes);
  v1::BulkOperation Update(const std::string& name, bool of_many, std::vector<int64_t>* writes);

  void Read();
  void WriteBulk();
  void ApplyBatch();
  void RunTransaction(Proxy* proxy, const v1::CommitRequest& commit, std::vector<int64_t> writes);
  void Commit(Proxy* proxy, const v1::CommitRequest& commit, const std::vector<int64_t>& writes);

  template <typename Request, typename Then>
  void Send(Proxy* proxy, const Request& request, Then then);
  void Acknowledge(const std::vector<int64_t>& writes);
  // Fails the run unless a client may get this status.
  void Judge(const absl::Status& status, bool is_of_transaction);

  SimulatedSystem& system_;
  World& world_;
  NamesLedger& ledger_;
  uint64_t running_ = 0;
  uint64_t acknowledged_ = 0;
  uint64_t sessions_ = 0;
};

}  // namespace terrane::simulation
