// A transaction that is repeated after a conflict claims the documents that it wanted to change. It holds their latches
// from before its snapshot until its commit, so it gets through however often others write to them.
//
// A claim is only a courtesy. A transaction that loses it is judged at its commit like any other.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "common/clock.h"
#include "common/timer.h"
#include "shard/state/latches.h"
#include "terrane/v1/common.pb.h"

namespace terrane::shard {

// Thread-safe; does not block.
class Claims {
 public:
  static constexpr std::chrono::milliseconds kLongest{100};
  // A transaction whose last try has taken longer asks for more, up to this.
  static constexpr std::chrono::milliseconds kLongestAsked{5000};
  // A claim also ends this long after it was asked for. So a queue of forgotten claims delays no writer for longer.
  static constexpr std::chrono::milliseconds kLongestWithWait{500};

  // Stop the timer before this object is destroyed.
  Claims(Latches* latches, const Clock* clock, Timer* timer) : latches_(*latches), clock_(*clock), timer_(*timer) {}

  // Calls `then` when the claim is granted, as Latches::Acquire does. Replaces an earlier claim of the transaction.
  void Claim(const terrane::v1::RetryId& transaction, std::vector<LatchName> names, std::function<void()> then,
             std::chrono::milliseconds asked = {});
  // The latches that the transaction holds, in order.
  std::vector<LatchName> HeldBy(const terrane::v1::RetryId& transaction);
  // WRITE_CONFLICT: another transaction has claimed this document, or waits for a claim that this one does not hold.
  absl::Status CheckFree(const terrane::v1::RetryId& transaction, LatchName name);
  // Ends the claim, and hands its latches to the caller. They are none if the claim has ended before.
  Latches::Hold Take(const terrane::v1::RetryId& transaction) { return Take(OwnerOf(transaction), 0); }

 private:
  using Owner = std::pair<std::string, int64_t>;
  struct Granted {
    uint64_t number = 0;
    Timer::Id alarm = 0;
    Latches::Hold hold;
  };

  static Owner OwnerOf(const terrane::v1::RetryId& id) { return {id.session(), id.statement()}; }
  void Grant(const Owner& owner, Latches::Hold hold, std::chrono::nanoseconds length);
  // `number`: only if the claim is still this one; 0: any.
  Latches::Hold Take(const Owner& owner, uint64_t number);
  // REQUIRES: mutex_
  void Unwant(std::span<const LatchName> names);

  Latches& latches_;
  const Clock& clock_;
  Timer& timer_;
  std::mutex mutex_;  // no latch is released under it, because that may run the next writer
  uint64_t grants_ = 0;
  std::map<Owner, Granted> granted_;
  absl::flat_hash_map<LatchName, int> wanted_;  // by how many claims, granted or waiting; never 0
};

}  // namespace terrane::shard
