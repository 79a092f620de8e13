// MongoDB's log levels. Terrane has other components, so a level above 0 in any of them gives all debug lines.
#pragma once

#include <atomic>
#include <map>
#include <string>

#include "absl/status/status.h"
#include "common/base/mutex.h"
#include "proxy/mongo/bson.h"

namespace terrane::mongo {

// Thread-safe.
class Verbosity {
 public:
  // By the path of a component, such as "storage.journal". The root has the empty path. -1: that of the parent.
  using Levels = std::map<std::string, int32_t, std::less<>>;

  Verbosity();
  // `change`: a level for the root, or a part of what Show returns.
  absl::Status Change(ValueView change);
  Builder Show() const;
  int32_t OfRoot() const;
  // Whether each command for documents is logged, however quick.
  bool logs_commands() const { return logs_commands_.load(std::memory_order_relaxed); }

  std::atomic<bool> quiet{false};  // new connections are not logged

 private:
  mutable Mutex mutex_;
  Levels levels_ ABSL_GUARDED_BY(mutex_);
  std::atomic<bool> logs_commands_{false};
};

}  // namespace terrane::mongo
