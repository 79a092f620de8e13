// What the commands need of a program that stands in for mongod.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"

namespace terrane::mongo {

struct SetMember {
  std::string host;  // host:port
  double priority = 1;
};

// Thread-safe.
class Host {
 public:
  virtual ~Host() = default;

  // BSON, with the names of mongod's configuration file.
  virtual std::string ParsedOptions() const = 0;
  virtual bool IsInitiated() const = 0;
  // Forms the replica set; without members, of this process alone. Blocks. Errors have MongoDB's codes.
  virtual absl::Status Initiate(const std::vector<SetMember>& members) = 0;
  // Blocks until what Shared::let_files_rest has begun has ended, unless there are locks.
  virtual void AwaitEndOfRest() = 0;

  // The locks of db.fsyncLock(). They hold only this member, and end with its process.
  std::atomic<int64_t>& locks() { return locks_; }

 private:
  std::atomic<int64_t> locks_{0};
};

}  // namespace terrane::mongo
