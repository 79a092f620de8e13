// The last txnNumber of each session that has written through this proxy. The shards recognize repeated writes by
// themselves. This table only refuses a write that arrives after a later one of its session.
#pragma once

#include <mutex>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "common/clock.h"

namespace terrane::mongo {

// Thread-safe.
class Sessions {
 public:
  static constexpr std::chrono::minutes kLifetime{30};
  static constexpr size_t kMost = 500'000;  // further sessions work, but are not remembered

  // TransactionTooOld: the session has used a greater number.
  absl::Status Advance(std::string_view session, int64_t number, MonotonicTime now);
  void End(std::string_view session);
  void Expire(MonotonicTime now);

 private:
  struct Last {
    int64_t number = 0;
    MonotonicTime at{};
  };
  std::mutex mutex_;
  absl::flat_hash_map<std::string, Last> last_;
};

}  // namespace terrane::mongo
