// The sessions that have used this proxy. The shards recognize repeated writes by themselves. This table refuses a write that
// arrives after a later one of its session, knows how old a write can be, and tells operators whose a session is.
#pragma once

#include <array>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "proxy/mongo/bson.h"

namespace terrane::mongo {

struct Session {
  using Bytes = std::array<char, 16>;
  // Of a command with a txnNumber.
  struct Arrival {
    int64_t number = 0;
    int32_t connection = 0;
    Revision routes{};  // of this proxy
  };

  // {id, uid}
  Builder Lsid() const;

  Bytes id{};  // the driver's UUID
  std::string user;
  MonotonicTime used{};
  Arrival last;
  Revision sent_after{};
  std::optional<MonotonicTime> transaction_began;
  int32_t connection = 0;  // on which it did
};

// Thread-safe. SessionOf (command.h) gives the name of a session.
class Sessions {
 public:
  static constexpr std::chrono::minutes kLifetime{30};
  // Further sessions work, but are not remembered. Half of the room is kept for those with a txnNumber.
  static constexpr size_t kMost = 450'000;

  // REQUIRES: SessionOf has accepted the lsid.
  void Use(std::string_view name, std::string_view lsid, std::string_view user, bool has_number, MonotonicTime now);
  // Returns proxy::WriteList::sent_after. TransactionTooOld: the session has used a greater number.
  absl::StatusOr<Revision> Advance(std::string_view name, const Session::Arrival& arrival);
  void BeginTransaction(std::string_view name, int32_t connection, MonotonicTime now);
  // Returns when it began, but only once.
  std::optional<MonotonicTime> EndTransaction(std::string_view name);
  void End(std::string_view name);
  void Expire(MonotonicTime now);

  std::optional<Session> Find(std::string_view name);
  // `visit` runs without a lock.
  void ForEach(const std::function<void(std::string_view name, const Session&)>& visit);
  int64_t size();

 private:
  // Each command comes here, so the table has many locks.
  struct alignas(64) Part {
    Mutex mutex;
    absl::flat_hash_map<Session::Bytes, Session> sessions ABSL_GUARDED_BY(mutex);
  };
  Part& PartOf(const Session::Bytes& key);
  template <typename Change>
  void IfKnown(std::string_view name, const Change& change);

  std::array<Part, 256> parts_;
};

}  // namespace terrane::mongo
