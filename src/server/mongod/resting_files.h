// Under db.fsyncLock(), scripts copy the directory of a mongod file by file. So while writes are locked, this keeps all else
// that changes files at rest.
#pragma once

#include <functional>
#include <optional>
#include <thread>

#include "absl/status/status.h"
#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "proxy/server/entrance.h"

namespace terrane::server::mongod {

// Thread-safe.
class RestingFiles {
 public:
  // Runs its argument while a part of the process rests.
  using WhileAtRest = std::function<absl::Status(const std::function<void()>&)>;
  RestingFiles(proxy::Entrance proxy, WhileAtRest mover, WhileAtRest stores)
      : proxy_(std::move(proxy)), mover_(std::move(mover)), stores_(std::move(stores)) {}
  ~RestingFiles();

  // Ends the rest, and a running Begin. Does not block.
  void Stop();
  // As mongo::Host::LetFilesRest.
  absl::Status Begin(MonotonicTime limit);
  // A directory may be a copy that was made under the lock. As in mongod, a start lifts it. Call it
  // only if there are no other members, which may need it.
  absl::Status LiftLocksOfEarlierRun();

 private:
  bool IsLocked() const;
  absl::Status Run(MonotonicTime limit);
  absl::Status AwaitMovesAndBuilds(MonotonicTime limit);
  void AwaitUnlock();

  const proxy::Entrance proxy_;
  const WhileAtRest mover_;
  const WhileAtRest stores_;
  Mutex begin_mutex_;
  Mutex mutex_;
  bool stops_ ABSL_GUARDED_BY(mutex_) = false;
  bool rests_ ABSL_GUARDED_BY(mutex_) = false;
  std::optional<absl::Status> outcome_ ABSL_GUARDED_BY(mutex_);  // for the running Begin
  ConditionVariable changed_;
  std::thread thread_ ABSL_GUARDED_BY(begin_mutex_);
};

}  // namespace terrane::server::mongod
