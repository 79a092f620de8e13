// configureFailPoint with failCommand, by which the test suites of drivers make commands fail. Only test programs have it.
#pragma once

#include <string>

#include "common/base/mutex.h"
#include "proxy/mongo/command.h"

namespace terrane::mongo {

// Thread-safe.
class FailPoint {
 public:
  // For GatewayOptions::run.
  Task Run(Command& command);

 private:
  absl::Status Configure(Command& command);
  // The `data` of the fail point if it applies to this command; else empty.
  std::string Trigger(const Command& command);

  Mutex mutex_;
  std::string data_ ABSL_GUARDED_BY(mutex_);
  int64_t skips_left_ ABSL_GUARDED_BY(mutex_) = 0;
  int64_t times_left_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace terrane::mongo
