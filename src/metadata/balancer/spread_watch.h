// Remembers since when a collection has been busy, and since when its spread has not paid. Pure.
#pragma once

#include <chrono>
#include <optional>

#include "common/base/clock.h"
#include "metadata/balancer/policy.h"
#include "metadata/balancer/snapshot.h"

namespace terrane::balancer {

// For Collection::relief. Between the two, a collection stays as it is.
inline constexpr double kReliefThatPays = 1.5;
inline constexpr double kReliefThatStopsPaying = 1.2;

class SpreadWatch {
 public:
  // Sets `long_busy`, `long_unpaying` and `held` of a collection that has its other fields. `since_choice`: how long ago
  // the balancer has last spread it or taken that back. nullopt: it never has, or an operator has spread it since.
  void Judge(const Policy& policy, MonotonicTime now, double load,
             std::optional<std::chrono::milliseconds> since_choice, Collection* collection) {
    // By default an hour, and half a day.
    constexpr int kRestsWithoutPaying = 6;
    constexpr int kRestsBetweenChoices = 72;
    const bool is_busy = collection->unsharded && load >= static_cast<double>(policy.least_load);
    busy_since_ = is_busy ? std::optional(busy_since_.value_or(now)) : std::nullopt;
    collection->long_busy = busy_since_ && now - *busy_since_ >= policy.rest;

    const bool is_unpaying =
        collection->spread && since_choice && collection->relief > 0 && collection->relief < kReliefThatStopsPaying;
    unpaying_since_ = is_unpaying ? std::optional(unpaying_since_.value_or(now)) : std::nullopt;
    collection->long_unpaying = unpaying_since_ && now - *unpaying_since_ >= kRestsWithoutPaying * policy.rest;
    collection->held = since_choice && *since_choice < kRestsBetweenChoices * policy.rest;
  }

  bool is_idle() const { return !busy_since_ && !unpaying_since_; }

 private:
  std::optional<MonotonicTime> busy_since_;
  std::optional<MonotonicTime> unpaying_since_;
};

}  // namespace terrane::balancer
