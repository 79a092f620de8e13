// The open cursors of a proxy. They belong to no connection, because a driver may continue on any.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "cluster/access/actions.h"
#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "common/base/random.h"
#include "common/runtime/budget.h"
#include "proxy/mongo/read/results.h"
#include "proxy/transaction/transaction.h"
#include "terrane/v1/workload.pb.h"

namespace terrane::v1 {
class ReadChangesRequest;
}

namespace terrane::mongo {

class Tail;

// Only the command that has borrowed a cursor changes it. The destructor ends its statement.
struct Cursor {
  Cursor() = default;
  Cursor(const Cursor&) = delete;
  ~Cursor();

  std::string collection;  // this field and the next five do not change after Cursors::Add
  std::string session;
  std::string user;
  bool never_expires = false;
  bool in_transaction = false;
  std::shared_ptr<proxy::InTransaction> snapshot;  // null: it reads the latest documents
  bool follows_own_writes = false;  // each batch is read when it is asked for, and sees its transaction's changes
  access::Actions needs = access::action::kFind;  // one of them on the collection, for each batch
  std::shared_ptr<const v1::QueryShape> shape;    // of the query, in whose statistics all batches count
  std::shared_ptr<Results> results;
  std::optional<std::chrono::nanoseconds> time_left;  // of maxTimeMS, which counts only while a command waits
  // Set instead of `results`: the cursor is a change stream, and this request reads its next events. The pointer does
  // not change after Cursors::Add.
  std::shared_ptr<v1::ReadChangesRequest> changes;
  std::unique_ptr<Budget::Share> changes_memory;
  std::shared_ptr<Tail> tail;  // likewise for a tailable cursor
};

// Thread-safe.
class Cursors {
 public:
  static constexpr size_t kMost = 100'000;
  static constexpr std::chrono::hours kLongestIdleTime{24};  // with noCursorTimeout

  // Returns the id of the new cursor, which is random and positive.
  absl::StatusOr<int64_t> Add(std::shared_ptr<Cursor> cursor, MonotonicTime now);
  // No other command gets the cursor until GiveBack.
  absl::StatusOr<std::shared_ptr<Cursor>> Borrow(int64_t id, std::string_view collection, std::string_view user = "");
  void GiveBack(int64_t id, MonotonicTime now);
  // Whether it is a change stream or a tailable cursor.
  bool AwaitsChanges(int64_t id);
  bool IsChangeStream(int64_t id);
  // A find or pipeline fails at once; a borrowed stream ends after its batch. False: there is no such cursor of this user. nullopt: of any user.
  bool Kill(int64_t id, std::optional<std::string_view> user = std::nullopt);
  void KillIf(const std::function<bool(const Cursor&)>& condition);
  // Ends the cursors that transactions of this session have opened.
  void KillOfTransaction(std::string_view session);
  void Expire(MonotonicTime now);
  // Whether a cursor was read since this time. Change streams and tailable cursors do not count, because they never end.
  bool AnyUsedSince(MonotonicTime time);

  // For currentOp and serverStatus.
  struct History {
    MonotonicTime opened{};
    std::string command;  // BSON of the one that has opened it
    bool awaits = false;
    int64_t batches = 0;
    int64_t documents = 0;
  };
  struct Facts {
    std::string collection;
    std::string session;
    std::string user;
    bool never_expires = false;
    bool is_change_stream = false;
    bool tails = false;
    std::optional<MonotonicTime> idle_since;
    History history;
  };
  struct Counts {
    int64_t opened = 0;
    int64_t expired = 0;
    int64_t open = 0;
    int64_t borrowed = 0;
    int64_t never_expiring = 0;
  };
  void NoteOrigin(int64_t id, std::string command, bool awaits);
  void NoteBatch(int64_t id, int64_t documents);
  std::optional<Facts> FactsOf(int64_t id);
  std::vector<int64_t> IdleIds();
  Counts Count();

  // After which a cursor expires.
  std::atomic<std::chrono::milliseconds> idle_time{std::chrono::minutes(10)};

 private:
  struct Entry {
    std::shared_ptr<Cursor> cursor;
    std::optional<MonotonicTime> idle_since;  // nullopt: it is borrowed
    History history;
    std::weak_ptr<Results> results;  // unlike that of the cursor, it may be read while that is borrowed
  };
  // `condition` runs under the lock.
  void RemoveIf(const std::function<bool(const Entry&)>& condition);

  Mutex mutex_;  // no cursor is destroyed under it, because that resumes its statement
  Random random_ ABSL_GUARDED_BY(mutex_){Random::SystemSeed()};
  std::map<int64_t, Entry> entries_ ABSL_GUARDED_BY(mutex_);
  int64_t opened_ ABSL_GUARDED_BY(mutex_) = 0;
  int64_t expired_ ABSL_GUARDED_BY(mutex_) = 0;
  // The session and the id of each entry with in_transaction.
  std::set<std::pair<std::string, int64_t>> of_transactions_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::mongo
