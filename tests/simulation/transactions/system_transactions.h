// The clients of the simulated system that run transactions. system_transaction_ledger.h judges what they hear.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "terrane/v1/shard_log.pb.h"

namespace terrane::simulation {

struct SimulatedSystem;
class TransactionClient;
class TransactionLedger;

class TransactionWorkload {
 public:
  explicit TransactionWorkload(SimulatedSystem* system);
  ~TransactionWorkload();

  void Start();
  // A write or a transaction has taken effect in a shard's log.
  void Applied(const std::string& shard, const v1::ShardEntry& entry);
  // A new client reads the documents of this range now. If their owner or leader changes next, no entry in the log shows
  // the time of this snapshot, and the successor must still not write before it.
  void Glance(const v1::KeyRange& range);
  // Whether each client has committed a transaction since the faults ended.
  bool WentOn() const;
  bool Stopped() const;
  // Reads all documents once more, and checks the history.
  void Judge(std::function<void()> then);

 private:
  SimulatedSystem& system_;
  const std::unique_ptr<TransactionLedger> ledger_;
  bool needs_no_token_ = false;  // the metadata service has reached the level for commits without one
  std::vector<std::unique_ptr<TransactionClient>> clients_;
  std::vector<std::unique_ptr<TransactionClient>> glancers_;
};

}  // namespace terrane::simulation
