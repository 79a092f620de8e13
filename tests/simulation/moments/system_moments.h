// The workload of SystemOptions::moments. Clients search a sharded collection while others change it, with clocks up to 200 ms
// apart. system_moments_ledger.h judges each batch.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <vector>

#include "common/base/key_range.h"
#include "simulation/moments/system_moments_clients.h"
#include "simulation/moments/system_moments_ledger.h"
#include "simulation/system_operator.h"
#include "simulation/system_raft.h"

namespace terrane::simulation {

// It begins when the shards are registered, and ends when its clients have stopped.
class MomentsWorkload final : public OperatorTask {
 public:
  explicit MomentsWorkload(SimulatedSystem* system);

  MomentsLedger& ledger() { return ledger_; }

  // To any value within the seed's offset.
  void SetClock(Process* process);
  // The leader or a chunk of this shard is about to change. A search reads the shard now, and reaches the others late.
  // Meanwhile a client of the other proxy writes to the successor, and then to another shard. The other clients rest,
  // because their requests would spread the time of the search.
  void Straddle(const RaftGroup& shard, const KeyRange& range);

 private:
  void Body() override;
  void CreateCollection();
  MomentClient* NewClient();
  // Null for `own_proxy`: any proxy for each request.
  void Continue(MomentClient* client, Proxy* own_proxy, bool writes);
  void StallLinks();
  std::vector<size_t> SomeDocuments();

  const std::chrono::milliseconds clock_offset_;
  const uint64_t marked_permille_;
  const Time longest_thought_;
  MomentsLedger ledger_;
  std::deque<MomentClient> clients_;
  Time quiet_until_{0};
  uint64_t running_ = 0;
};

}  // namespace terrane::simulation
