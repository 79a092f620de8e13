// The plain counts of serverStatus. Each core has its own, so requests share no cache line for them.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

#include "common/runtime/core_stripes.h"

namespace terrane::mongo {

// What a command does, as serverStatus, top and currentOp name it.
enum class Kind { kInsert, kQuery, kUpdate, kDelete, kGetMore, kCommand };
inline constexpr size_t kKindCount = 6;

enum class Counter {
  kRequests = kKindCount,
  kBytesIn,
  kBytesOut,
  kRejectedConnections,
  kErrors,
  kWriteConflicts,
  kReturned,
  kInserted,
  kUpdated,
  kDeleted,
  kKeysRead,
  kDocumentsRead,
  kSorts,  // the last one
};

// Thread-safe. `What` is Kind or Counter.
class Counters {
 public:
  template <typename What>
  void Add(What what, int64_t amount = 1) {
    if (amount == 0) return;
    stripes_.AtomicsAt(Stripes::OfThisCore())[static_cast<size_t>(what)].fetch_add(amount, std::memory_order_relaxed);
  }

  template <typename What>
  int64_t operator[](What what) const {
    int64_t sum = 0;
    for (size_t i = 0; i < Stripes::kCount; ++i)
      sum += stripes_.AtomicsAt(i)[static_cast<size_t>(what)].load(std::memory_order_relaxed);
    return sum;
  }

 private:
  using Stripes = CoreStripes<std::array<std::atomic<int64_t>, static_cast<size_t>(Counter::kSorts) + 1>>;
  Stripes stripes_{};
};

}  // namespace terrane::mongo
