// What the searches of one attempt of a write have learned about other attempts (docs/internals/keyless-writes.md). Pure.
//
// A round asks each shard that could have the write's document. The attempt may write if it was alone during a whole round.
#pragma once

#include <chrono>
#include <cstdint>
#include <utility>

#include "common/base/clock.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::proxy {

class Attempt {
 public:
  // No other attempt may have the same `name`, which is not 0.
  explicit Attempt(uint64_t name) : name_(name) {}
  uint64_t name() const { return name_; }

  void BeginRound(MonotonicTime now) {
    began_ = now;
    tickets_.Clear();
    is_alone_ = true;
    meets_write_ = false;
  }
  // For each answer of the round, when it has arrived.
  void Note(const v1::AttemptState& state, MonotonicTime now) {
    tickets_.add_tickets(state.ticket());
    const MonotonicTime took = now - began_;
    meets_write_ = meets_write_ || state.meets_write();
    is_alone_ = is_alone_ && !meets_write_ && std::chrono::microseconds(state.alone_us()) > took + took / kClockMargin;
  }
  // For a round that has not asked all those shards, or has got more tickets than a write should carry.
  void DiscardRound() { is_alone_ = false; }

  // These three: after a round.
  bool is_alone() const { return is_alone_; }
  bool meets_write() const { return meets_write_; }
  int answers() const { return tickets_.tickets_size(); }

  // For one write; another one needs a new round. REQUIRES: it is alone.
  v1::WriteTickets TakeTickets(v1::RetryId retry) {
    is_alone_ = false;
    *tickets_.mutable_retry() = std::move(retry);
    return std::exchange(tickets_, {});
  }

 private:
  static constexpr int kClockMargin = 4;  // the clock of a shard may run a quarter faster than the proxy's

  const uint64_t name_;
  MonotonicTime began_{};
  v1::WriteTickets tickets_;
  bool is_alone_ = false;
  bool meets_write_ = false;
};

}  // namespace terrane::proxy
