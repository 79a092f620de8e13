// The requests that run at a proxy: limits them, lists and cancels them, counts them, and logs the slow ones.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "cluster/access/request_limits.h"
#include "cluster/access/standing_queue.h"
#include "cluster/access/user_directory.h"
#include "cluster/workload/query_shape.h"
#include "cluster/workload/tally.h"
#include "common/base/mutex.h"
#include "common/runtime/line_limit.h"
#include "common/runtime/metrics.h"
#include "net/frames/call.h"
#include "terrane/v1/access.pb.h"

namespace terrane::access {

// All views and pointers must stay valid until the call ends.
struct Operation {
  workload::Query query;  // its operation is one of a fixed set, and valid for ever
  SharedAccount account;
  const frames::Origin* origin = nullptr;
  std::string_view application;
  std::string_view comment;
  bool writes = false;
  bool limited = true;      // counts against the limits and in the statistics, and is logged if it is slow
  bool repeatable = false;  // its client sends it again after an error of the proxy, perhaps to another one
  bool explains = false;    // an option asks for the plan instead of the results, so no block refuses it
  bool of_driver = false;   // it has come by MongoDB's protocol
  uint64_t id = 0;          // of a statement that has several calls; 0: a new one
  // Makes a cancelled call notice that sooner; may be null. Called under a lock, on any thread, so it must only post a task.
  std::function<void()> interrupt;
  // Gets the result; may be null.
  std::function<void(const absl::Status&)> ended;
};

// The user whose request this is. Null: the call has not passed Operations::Begin.
const Account* AccountOf(const frames::Call& call);
bool CallWrites(const frames::Call& call);
// MongoDB's tools keep an id in 32 bits. This part of it names a request too.
inline int32_t ShortId(uint64_t id) {
  return static_cast<int32_t>(id & uint64_t{INT32_MAX});
}
inline bool IsIdOf(const frames::Call& call, uint64_t id) {
  return call.id() != 0 && (call.id() == id || static_cast<uint64_t>(ShortId(call.id())) == id);
}
// For a cursor: the shape of the call that opens it, and a later call that counts as a part of that query.
std::shared_ptr<const v1::QueryShape> ShapeOfCall(const frames::Call& call);
void ContinueQuery(const frames::Call& call, std::shared_ptr<const v1::QueryShape> shape);

inline constexpr std::string_view kQueueIsTooLong =
    "requests arrive faster than the shards can run them (max-queue-time)";
// kUnavailable with OVERLOADED.
absl::Status Overloaded(std::string_view why);

// Thread-safe. Must outlive the calls.
class Operations {
 public:
  explicit Operations(RequestLimits limits, const Clock* clock = Clock::System());

  // Gives the call an id, and keeps it in the list until Call::End. Refuses it if a limit is reached, or if an earlier
  // call of its statement was cancelled.
  absl::Status Begin(Operation operation, frames::Call* call);
  bool IsFull() const;
  // Whether so many requests wait for the shards that a further one would wait too long (standing_queue.h).
  bool QueueIsTooLong() const;

  // Both are for the requests of `asking`, or for all if its roles allow that.
  std::vector<v1::Operation> List(const Account& asking, size_t most = 1000) const;  // the oldest ones
  // kNotFound: no such request runs.
  absl::Status Cancel(const Account& asking, uint64_t id);
  // For callers that have checked the rights.
  using Owner = std::optional<std::string_view>;  // nullopt: any user
  std::vector<v1::Operation> ListWithoutDrivers(Owner owner) const;
  bool CancelOf(Owner owner, uint64_t id);
  void CancelEach(const absl::flat_hash_set<uint64_t>& ids);
  uint64_t NewId() { return next_id_.fetch_add(1, std::memory_order_relaxed); }
  // Cancels the requests that have run for max_request_time. Call it a few times a second.
  void CancelOverdue();
  // The repeatable requests end with this error.
  void CancelRepeatable(const absl::Status& why);
  // Whether a limited request that began by this time is still running.
  bool AnyRunsSince(MonotonicTime time) const;

  struct Figures {
    metrics::Durations durations;
    int64_t errors = 0;
    int64_t failures = 0;  // the errors of limited requests that are the cluster's fault
  };
  // Of the ended requests, by name.
  std::map<std::string_view, Figures> Ended() const;
  // The limited ones since the last call.
  v1::WorkloadFigures TakeWorkload();
  // From this time on, a request is slow. It begins as limits().slow_request.
  std::chrono::milliseconds slow_from() const { return slow_from_.load(std::memory_order_relaxed); }
  void SetSlowFrom(std::chrono::milliseconds time) { slow_from_ = time; }
  static constexpr std::chrono::milliseconds kNeverSlow{INT32_MAX};
  int64_t running() const { return running_.load(std::memory_order_relaxed); }
  int64_t slow() const { return slow_.load(std::memory_order_relaxed); }
  const RequestLimits& limits() const { return limits_; }

 private:
  class Running;
  friend const Account* AccountOf(const frames::Call& call);
  friend bool CallWrites(const frames::Call& call);
  friend std::shared_ptr<const v1::QueryShape> ShapeOfCall(const frames::Call& call);
  friend void ContinueQuery(const frames::Call& call, std::shared_ptr<const v1::QueryShape> shape);
  // A thread always uses the same part, so that threads seldom meet at a lock.
  struct Part {
    mutable Mutex mutex;
    absl::flat_hash_set<Running*> running ABSL_GUARDED_BY(mutex);
    // By the address of the name.
    absl::flat_hash_map<const char*, std::pair<std::string_view, Figures>> ended ABSL_GUARDED_BY(mutex);
    workload::Tally workload ABSL_GUARDED_BY(mutex);
    StandingQueue::Interval interval ABSL_GUARDED_BY(mutex);
  };
  std::vector<v1::Operation> ListIf(const std::function<bool(const Operation&)>& wanted, size_t most) const;
  absl::Status TakeRoom(const Account& account);
  void FreeRoom(const Account& account);
  void EndInterval(MonotonicTime now);
  absl::Status End(Running* running, absl::Status status);
  void Count(const Running& running, const workload::EndedRequest& ended);
  void LogEnd(const Running& running, const workload::EndedRequest& ended, const absl::Status& status);

  const RequestLimits limits_;
  const Clock& clock_;
  std::array<Part, 16> parts_;
  std::atomic<uint64_t> next_id_;
  std::atomic<int64_t> running_{0};  // the limited ones
  std::atomic<int64_t> slow_{0};
  std::atomic<std::chrono::milliseconds> slow_from_{limits_.slow_request.count() > 0 ? limits_.slow_request
                                                                                     : kNeverSlow};
  Mutex queue_mutex_;  // taken before the lock of a part
  StandingQueue queue_ ABSL_GUARDED_BY(queue_mutex_);
  std::atomic<MonotonicTime> interval_began_{clock_.Now()};
  std::atomic<int64_t> queue_limit_{0};
  LineLimit slow_lines_;
  Mutex cancelled_mutex_;
  // Statements, and until when their further calls are refused.
  std::map<uint64_t, MonotonicTime> cancelled_ ABSL_GUARDED_BY(cancelled_mutex_);
};

}  // namespace terrane::access
