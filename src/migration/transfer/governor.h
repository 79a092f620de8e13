// Decides how fast the moves of one shard may read and write. Pure.
//
// The moves pause for a moment in each second. The governor compares the latencies of requests during those pauses with
// the latencies in between. So it sees its own effect, and does not blame the moves for a busy hour.
#pragma once

#include <cstdint>
#include <string_view>

#include "common/base/histogram.h"

namespace terrane::shard {

class Governor {
 public:
  // About one second.
  struct Cycle {
    const Histogram* quiet_us = nullptr;  // requests that have ended during the pause
    const Histogram* busy_us = nullptr;   // and while the moves were working
    double seconds = 1;
    double mb_per_s = 0;  // that the moves have reached
    bool replicas_lag = false;
    bool compaction_lags = false;
    bool space_is_low = false;
  };

  // `least`: no budget is smaller.
  void Update(const Cycle& cycle, double least);

  // For all moves together; 0: no limit, and no pauses.
  double mb_per_s() const { return budget_; }
  std::string_view reason() const { return reason_; }

 private:
  // Whether requests take clearly longer while the moves work.
  bool Disturbs(const Cycle& cycle);

  double budget_ = 0;
  std::string_view reason_;
  // Moving averages of a high percentile; 0: not measured yet.
  double quiet_us_ = 0;
  double busy_us_ = 0;
};

}  // namespace terrane::shard
