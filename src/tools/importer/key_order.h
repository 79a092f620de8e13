// Keeps the writes to each document in order, while several batches are written at the same time.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <map>
#include <mutex>
#include <set>
#include <string>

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
  bool IsFree(int64_t batch, const std::set<std::string>& keys) const;

  std::mutex mutex_;
  std::condition_variable changed_;
  int64_t next_ = 0;  // the next batch that may begin
  std::map<int64_t, const std::set<std::string>*> writing_;
};

}  // namespace terrane::tools
