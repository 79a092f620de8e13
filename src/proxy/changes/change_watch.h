// Lets change streams wait for their next event. All streams of a proxy share its calls to the sources (quiet_scopes.h):
//
// - One call waits at each source, and ends when a collection of a stream changes.
// - A stream that has waited in vain still needs a later resume token. Then one call asks each source to close the present
//   time. That serves all streams that were waiting by then.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "common/base/hybrid_clock.h"
#include "common/base/mutex.h"
#include "common/runtime/timer.h"
#include "proxy/changes/quiet_scopes.h"

namespace terrane::rpc {
class LeaderClient;
}

namespace terrane::proxy {

class ShardLinks;

// Thread-safe. Only Stop blocks.
class ChangeWatch {
 public:
  struct News {
    enum class Kind { kQuiet, kChanged, kUnknown };
    Kind kind = Kind::kUnknown;
    // kQuiet: there is no event up to this time. kChanged: read up to it. It is never earlier than the beginning of the wait.
    uint64_t time = 0;
  };

  // All must outlive this object.
  ChangeWatch(rpc::LeaderClient* metadata, ShardLinks* links, HybridClock* hybrid, Timer* timer);

  // As QuietScopes::Add.
  void NoteQuiet(const std::string& scope, const v1::ChangeSourcesResponse& sources, uint64_t since, uint64_t until);
  // Returns false if the scope is not known to be quiet at `from`. Otherwise calls `then` when it changes, or soon after `limit`.
  bool Await(const std::string& scope, uint64_t from, std::chrono::nanoseconds limit, std::function<void(News)> then);

  // Ends all waits, and allows no further ones.
  void Interrupt();
  // Also waits for the calls to end.
  void Stop();

 private:
  struct Call;
  struct Source {
    std::shared_ptr<Call> waiting;  // null: none runs that knows of all spans
    bool is_closing = false;
  };
  struct Waiter {
    uint64_t from = 0;
    uint64_t began = 0;  // a hybrid time
    bool is_due = false;
    std::function<void(News)> then;
  };
  using Waiters = std::map<uint64_t, Waiter>;
  // What must happen after the mutex is released.
  using Actions = std::vector<std::function<void()>>;

  void Locked(const std::function<void(Actions*)>& step);
  std::string LeaderOf(const std::string& source) const;
  // Returns null if the source concerns no scope.
  std::shared_ptr<Call> Ask(const std::string& source, uint64_t until, Actions* actions)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Send(const std::shared_ptr<Call>& call);
  void TakeAnswer(const std::shared_ptr<Call>& call, const absl::Status& status, Actions* actions)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void EndWaits(const std::string& scope, uint64_t change, Actions* actions) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns true if the wait has ended. Otherwise asks the sources that lag.
  bool Review(const std::string& scope, Waiter* waiter, Actions* actions) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void ReviewAll(Actions* actions) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  rpc::LeaderClient& metadata_;
  ShardLinks& links_;
  HybridClock& hybrid_;
  Timer& timer_;
  const uint64_t caller_;

  Mutex mutex_;
  ConditionVariable call_ended_;
  QuietScopes quiet_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, Source> sources_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, Waiters> waiters_ ABSL_GUARDED_BY(mutex_);  // by scope
  std::set<std::shared_ptr<Call>> calls_ ABSL_GUARDED_BY(mutex_);
  uint64_t last_waiter_ ABSL_GUARDED_BY(mutex_) = 0;
  bool interrupted_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace terrane::proxy
