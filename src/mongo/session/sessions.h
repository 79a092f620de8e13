// The last txnNumber of each session that has written through this proxy. The shards recognize repeated writes by
// themselves. This table refuses a write that arrives after a later one of its session, and knows how old a write can be.
#pragma once

#include <mutex>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "common/clock.h"
#include "common/ids.h"

namespace terrane::mongo {

// Thread-safe.
class Sessions {
 public:
  static constexpr std::chrono::minutes kLifetime{30};
  static constexpr size_t kMost = 500'000;  // further sessions work, but are not remembered

  struct Arrival {
    int64_t number = 0;
    MonotonicTime at{};
    int32_t connection = 0;
    Revision routes{};  // of this proxy
  };

  // Returns proxy::WriteList::sent_after. TransactionTooOld: the session has used a greater number.
  absl::StatusOr<Revision> Advance(std::string_view session, const Arrival& arrival);
  void End(std::string_view session);
  void Expire(MonotonicTime now);

 private:
  struct Last {
    Arrival arrival;
    Revision sent_after{};
  };
  std::mutex mutex_;
  absl::flat_hash_map<std::string, Last> last_;
};

}  // namespace terrane::mongo
