// Tells shards that the proxy will not retry an updateMany or deleteMany, so that they remove its retry records now.
//
// The session's next write would tell them too, but it may never come. This header includes gRPC.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "proxy/write/shard_write.h"

namespace terrane::proxy {

// Not thread-safe.
class RecordRelease {
 public:
  // For a change of all matches that has succeeded. Few records are not worth a request.
  void Add(const WriteContext& context, const Write& write, const v1::RetryRecord& counts);
  // Ends the statements before `first_open`. If a shard does not hear it, its records stay until they expire.
  Task<> Send(const WriteContext& context, int64_t first_open) const;
  bool empty() const { return keys_.empty(); }

 private:
  std::map<ShardName, std::string> keys_;  // one of each shard
};

}  // namespace terrane::proxy
