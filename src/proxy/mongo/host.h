// What the commands need of a program that stands in for mongod.
#pragma once

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "common/base/clock.h"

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
  // Call it when writes are locked. Returns when the files of the program can be copied, which lasts until the last lock is
  // lifted. Blocks. kDeadlineExceeded: a move or an index build still runs at `limit`.
  virtual absl::Status LetFilesRest(MonotonicTime limit) = 0;
};

}  // namespace terrane::mongo
