// Measures how much time moves add to the 99th percentile of one kind of request. Pure.
//
// A second often has too few requests for that percentile, and the pause of the moves has even fewer. So this class collects the
// requests of several seconds.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "common/base/histogram.h"

namespace terrane::shard {

// Only writes wait for syncs. Among many reads, their delays would not show.
struct RequestLatencies {
  Histogram reads_us;
  Histogram writes_us;

  uint64_t Count() const { return reads_us.Count() + writes_us.Count(); }
  void Merge(const RequestLatencies& other);
  void Reset();
};

class AddedLatency {
 public:
  // Takes the requests of one of the governor's cycles: those that have ended during the pause of the moves, and the others.
  // Returns the part of `allowed_us` that the moves add. Above 1, they miss the goal. Exactly 1: they seem to miss it,
  // but that may be chance, or there is nothing to compare with yet.
  double Update(const Histogram& quiet_us, const Histogram& busy_us, double allowed_us);
  void Reset();

  // Whether it needs requests that the moves have not disturbed.
  bool wants_pause() const { return wants_pause_; }

 private:
  struct Pauses {
    Histogram last_us;
    Histogram newest_us;  // a part of those; it replaces them when it is large enough
  };

  void AddQuiet(const Histogram& quiet_us);
  // The percentile without moves. nullopt: too few requests have ended in pauses.
  std::optional<double> QuietUs() const;
  double Compare(double allowed_us);

  // The pauses go into these in turns, and the quicker one counts. So one stall in a pause does not excuse the moves for long.
  std::array<Pauses, 2> pauses_;
  size_t turn_ = 0;
  Histogram busy_us_;  // since the last comparison that left no doubt
  int cycles_ = 0;     // the same
  double last_part_ = 0;
  bool wants_pause_ = false;
};

}  // namespace terrane::shard
