// What all parts of a replica share: the Raft core, the main mutex, and whether the replica still runs.
//
// The main mutex guards the core and most fields of the parts. Functions named "Locked" require it.
#pragma once

#include <atomic>
#include <utility>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "raft/core.h"
#include "raft/replication/replicated_log.h"

namespace terrane::replication {

// Clang's analysis cannot tell that the references of two parts lead to the same mutex. So each mutex() below claims to
// return this one, which is never defined. That hides no mistake, because a part knows only its own replica.
extern Mutex main_mutex;

class SharedCore {
 public:
  // `options` must outlive this object.
  SharedCore(const ReplicatedLog::Options* options, raft::RestoredState restored);

  const ReplicatedLog::Options& options() const { return options_; }
  Mutex& mutex() const ABSL_LOCK_RETURNED(main_mutex) { return mutex_; }
  raft::Core& core() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { return core_; }

  // Stop has begun, or the replica has failed. The caller must not drive the core any more.
  bool IsHaltedLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { return closed_ || dead_; }
  // Stop has ended, so the caller answers a request on its own thread.
  bool IsFinishedLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { return finished_; }
  // The replica has failed.
  bool IsDead() const { return dead_; }

  // These two return false if they were called before.
  bool CloseLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { return !std::exchange(closed_, true); }
  bool MarkDead() { return !dead_.exchange(true); }
  void FinishLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { finished_ = true; }

 private:
  const ReplicatedLog::Options& options_;
  mutable Mutex mutex_;  // Guards no field under this name, because the analysis knows it as main_mutex.
  raft::Core core_ ABSL_GUARDED_BY(main_mutex);
  bool closed_ ABSL_GUARDED_BY(main_mutex) = false;
  bool finished_ ABSL_GUARDED_BY(main_mutex) = false;
  std::atomic<bool> dead_{false};
};

// The base of each part that uses the main mutex. It gives short names to what the parts share.
//
// A part keeps the pointers that its constructor gets. The threads among them are constructed after the parts, so a
// constructor must not call them.
class ReplicaPart {
 public:
  ReplicaPart(const ReplicaPart&) = delete;
  ReplicaPart& operator=(const ReplicaPart&) = delete;

 protected:
  explicit ReplicaPart(SharedCore* shared) : shared_(*shared), options_(shared->options()), core_(shared->core()) {}
  ~ReplicaPart() = default;

  Mutex& mutex() const ABSL_LOCK_RETURNED(main_mutex) { return shared_.mutex(); }
  MonotonicTime Now() const { return options_.clock->Now(); }

  SharedCore& shared_;
  const ReplicatedLog::Options& options_;
  raft::Core& core_ ABSL_GUARDED_BY(mutex());
};

}  // namespace terrane::replication
