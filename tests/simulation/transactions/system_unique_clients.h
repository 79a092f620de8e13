// The clients that compete for unique values. They repeat requests at both proxies, also while an earlier try still runs.
#pragma once

#include <functional>
#include <memory>

#include "simulation/transactions/system_unique_plan.h"

namespace terrane::simulation {

struct SimulatedSystem;

class UniqueClients {
 public:
  UniqueClients(SimulatedSystem* system, UniqueLedger* ledger);

  void Start(bool is_spread);
  // Removes all values, and writes no duplicates any more while the index is not ready.
  void RemoveDuplicates(std::function<void()> then);
  uint64_t ended() const { return ended_; }
  bool IsIdle() const { return begun_ == ended_; }

 private:
  class Run;

  void Next();
  void Begin(UniquePlan plan, std::function<void()> then);

  SimulatedSystem& system_;
  UniqueLedger& ledger_;
  UniquePlanner planner_;
  bool is_spread_ = false;
  uint64_t early_collision_permille_ = 0;  // before the index is ready
  uint64_t begun_ = 0;                     // requests
  uint64_t ended_ = 0;
};

}  // namespace terrane::simulation
