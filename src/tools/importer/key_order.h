// Keeps the writes to each document in order, while several batches are written at the same time.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "common/base/mutex.h"

namespace terrane::tools {

// Thread-safe.
class KeyOrder {
 public:
  // Exists while a batch writes.
  class Turn {
   public:
    // Blocks until all earlier batches have begun, and those that write one of the same `keys` have ended. Every batch
    // from 0 on must take a turn. `keys` must outlive this object.
    Turn(KeyOrder& order, int64_t batch, const std::set<std::string>& keys);
    ~Turn();
    Turn(const Turn&) = delete;
    Turn& operator=(const Turn&) = delete;

   private:
    KeyOrder& order_;
    const int64_t batch_;
  };

 private:
  bool IsFree(int64_t batch, const std::set<std::string>& keys) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Mutex mutex_;
  ConditionVariable changed_;
  int64_t next_ ABSL_GUARDED_BY(mutex_) = 0;  // the next batch that may begin
  std::map<int64_t, const std::set<std::string>*> writing_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::tools
