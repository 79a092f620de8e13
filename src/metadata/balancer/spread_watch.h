// Remembers since when a collection has been busy, and since when its spread has not paid or has had a worse key than another. Pure.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "common/base/clock.h"
#include "metadata/balancer/policy.h"
#include "metadata/balancer/snapshot.h"

namespace terrane::balancer {

// For Collection::relief. Between the two, a collection stays as it is.
inline constexpr double kReliefThatPays = 1.5;
inline constexpr double kReliefThatStopsPaying = 1.2;
// Another key must relieve so many times as much as a present one that pays.
inline constexpr double kLeadOfBetterKey = 1.5;

class SpreadWatch {
 public:
  // Sets `long_busy`, `long_unpaying`, `long_outdone` and `held` of a collection that has its other fields. `since_choice`: how long ago
  // the balancer has last chosen its key, or taken its spread back. nullopt: it never has, or an operator has spread it since.
  void Judge(const Policy& policy, MonotonicTime now, double load,
             std::optional<std::chrono::milliseconds> since_choice, Collection* collection) {
    // By default an hour, and half a day.
    constexpr int kRestsWithoutPaying = 6;
    constexpr int kRestsBetweenChoices = 72;
    const bool is_busy = collection->unsharded && load >= static_cast<double>(policy.least_load);
    busy_since_ = is_busy ? std::optional(busy_since_.value_or(now)) : std::nullopt;
    collection->long_busy = busy_since_ && now - *busy_since_ >= policy.rest;

    const bool is_judged = collection->spread && since_choice && collection->relief > 0;
    const bool has_stopped_paying = collection->present_relief < kReliefThatStopsPaying;
    const bool is_outdone = is_judged && collection->best_field != collection->field &&
                            collection->relief >= kReliefThatPays &&
                            (has_stopped_paying || collection->relief >= kLeadOfBetterKey * collection->present_relief);
    if (!is_outdone || std::exchange(better_field_, collection->best_field) != collection->best_field)
      outdone_since_.reset();
    if (is_outdone && !outdone_since_) outdone_since_ = now;
    collection->long_outdone = outdone_since_ && now - *outdone_since_ >= kRestsWithoutPaying * policy.rest;
    const bool is_unpaying = is_judged && has_stopped_paying && !is_outdone;
    unpaying_since_ = is_unpaying ? std::optional(unpaying_since_.value_or(now)) : std::nullopt;
    collection->long_unpaying = unpaying_since_ && now - *unpaying_since_ >= kRestsWithoutPaying * policy.rest;
    collection->held = since_choice && *since_choice < kRestsBetweenChoices * policy.rest;
  }

  bool is_idle() const { return !busy_since_ && !unpaying_since_ && !outdone_since_; }

 private:
  std::optional<MonotonicTime> busy_since_;
  std::optional<MonotonicTime> unpaying_since_;
  std::optional<MonotonicTime> outdone_since_;
  std::string better_field_;
};

}  // namespace terrane::balancer
