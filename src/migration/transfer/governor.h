// Decides how fast the moves of one replica may read and write. Pure.
//
// An operator states how much time moves may add to slow requests. While requests are slower than that, the moves pause for a
// moment in each second. The governor compares the latencies during those pauses with the latencies in between. So it sees
// its own effect, and does not blame the moves for a busy hour.
#pragma once

#include <string_view>

#include "migration/transfer/added_latency.h"

namespace terrane::shard {

class Governor {
 public:
  // About one second.
  struct Cycle {
    const RequestLatencies* quiet = nullptr;  // requests that have ended during the pause
    const RequestLatencies* busy = nullptr;   // and while the moves were working
    double seconds = 1;
    double mb_per_s = 0;      // that the moves have reached
    bool has_rested = false;  // the moves have not worked, so only the number of requests counts
    bool replicas_lag = false;
    bool compaction_lags = false;
    bool space_is_low = false;
  };
  struct Goal {
    double extra_us = 0;  // that the moves may add to the 99th percentile of reads, and to that of writes
    double least_mb_per_s = 0;
  };

  void Update(const Cycle& cycle, const Goal& goal);

  // For all moves together; 0: no limit.
  double mb_per_s() const { return budget_; }
  // Whether the next cycle should end with a pause.
  bool wants_pause() const { return reads_.wants_pause() || writes_.wants_pause(); }
  // For people; empty: the budget does not hold the moves back.
  std::string_view reason() const { return reason_; }

 private:
  double budget_ = 0;
  bool has_slowed_down_ = false;  // until then, the budget may double in a cycle
  std::string_view reason_;
  AddedLatency reads_;
  AddedLatency writes_;
};

}  // namespace terrane::shard
