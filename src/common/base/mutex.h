// Locks that `./dev lint` can check. Say which fields a mutex guards, and which functions need it:
//
//   void TrimLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
//   Mutex mutex_;
//   std::deque<Task> queue_ ABSL_GUARDED_BY(mutex_);
//
// Clang's thread safety analysis then finds each access without the lock. It looks at each lambda by itself, so a lambda
// that runs under the lock must say so too:
//
//   MutexLock lock(mutex_);
//   wake_.wait(lock, [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return !queue_.empty(); });
//
// These classes only add attributes to those of the standard library, which has none. absl::Mutex has them, but
// ThreadSanitizer cannot see the locks of Debian's Abseil.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <shared_mutex>

#include "absl/base/thread_annotations.h"

namespace terrane {

class ABSL_LOCKABLE Mutex {
 public:
  void lock() ABSL_EXCLUSIVE_LOCK_FUNCTION() { mutex_.lock(); }
  bool try_lock() ABSL_EXCLUSIVE_TRYLOCK_FUNCTION(true) { return mutex_.try_lock(); }
  void unlock() ABSL_UNLOCK_FUNCTION() { mutex_.unlock(); }
  // Tells the analysis that the caller holds the lock, where it cannot see that. Checks nothing.
  void AssumeHeld() const ABSL_ASSERT_EXCLUSIVE_LOCK() {}

 private:
  friend class ConditionVariable;
  std::mutex mutex_;
};

class ABSL_LOCKABLE SharedMutex {
 public:
  void lock() ABSL_EXCLUSIVE_LOCK_FUNCTION() { mutex_.lock(); }
  void unlock() ABSL_UNLOCK_FUNCTION() { mutex_.unlock(); }
  void lock_shared() ABSL_SHARED_LOCK_FUNCTION() { mutex_.lock_shared(); }
  void unlock_shared() ABSL_UNLOCK_FUNCTION() { mutex_.unlock_shared(); }

 private:
  std::shared_mutex mutex_;
};

// Holds a mutex until the end of its scope. It may release the mutex in between.
class ABSL_SCOPED_LOCKABLE MutexLock {
 public:
  explicit MutexLock(Mutex& mutex) ABSL_EXCLUSIVE_LOCK_FUNCTION(mutex) : lock_(mutex) {}
  // Takes over a mutex that the caller has locked, such as with try_lock().
  MutexLock(Mutex& mutex, std::adopt_lock_t adopt) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) : lock_(mutex, adopt) {}
  MutexLock(const MutexLock&) = delete;
  ~MutexLock() ABSL_UNLOCK_FUNCTION() = default;

  void lock() ABSL_EXCLUSIVE_LOCK_FUNCTION() { lock_.lock(); }
  void unlock() ABSL_UNLOCK_FUNCTION() { lock_.unlock(); }
  Mutex* mutex() const { return lock_.mutex(); }

 private:
  std::unique_lock<Mutex> lock_;
};

class ABSL_SCOPED_LOCKABLE WriterLock {
 public:
  explicit WriterLock(SharedMutex& mutex) ABSL_EXCLUSIVE_LOCK_FUNCTION(mutex) : lock_(mutex) {}
  WriterLock(const WriterLock&) = delete;
  ~WriterLock() ABSL_UNLOCK_FUNCTION() = default;

  void unlock() ABSL_UNLOCK_FUNCTION() { lock_.unlock(); }

 private:
  std::unique_lock<SharedMutex> lock_;
};

class ABSL_SCOPED_LOCKABLE ReaderLock {
 public:
  explicit ReaderLock(SharedMutex& mutex) ABSL_SHARED_LOCK_FUNCTION(mutex) : lock_(mutex) {}
  ReaderLock(const ReaderLock&) = delete;
  ~ReaderLock() ABSL_UNLOCK_FUNCTION() = default;

  void unlock() ABSL_UNLOCK_FUNCTION() { lock_.unlock(); }

 private:
  std::shared_lock<SharedMutex> lock_;
};

// std::condition_variable for a Mutex. Its waits take a MutexLock that holds the mutex, and then the same arguments.
class ConditionVariable {
 public:
  void notify_one() { variable_.notify_one(); }
  void notify_all() { variable_.notify_all(); }

  template <typename Lock, typename... Predicate>
  void wait(Lock& lock, Predicate... ready) {
    Borrowed borrowed(lock.mutex());
    variable_.wait(borrowed.lock, std::move(ready)...);
  }
  template <typename Lock, typename Duration, typename... Predicate>
  auto wait_for(Lock& lock, Duration limit, Predicate... ready) {
    Borrowed borrowed(lock.mutex());
    return variable_.wait_for(borrowed.lock, limit, std::move(ready)...);
  }
  template <typename Lock, typename Time, typename... Predicate>
  auto wait_until(Lock& lock, Time deadline, Predicate... ready) {
    Borrowed borrowed(lock.mutex());
    return variable_.wait_until(borrowed.lock, deadline, std::move(ready)...);
  }

 private:
  // The standard library's lock of a mutex that stays locked.
  struct Borrowed {
    explicit Borrowed(Mutex* mutex) : lock(mutex->mutex_, std::adopt_lock) {}
    ~Borrowed() { lock.release(); }
    std::unique_lock<std::mutex> lock;
  };
  std::condition_variable variable_;
};

}  // namespace terrane
