// Below feature level 20, shards know one method for each form of a write.
#pragma once

#include "absl/status/statusor.h"
#include "common/runtime/task.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::proxy {

struct ShardWrite;

// Whether such a shard takes the statement in one request with others.
inline bool JoinsOthersOnOlderShard(const v1::WriteStatement& statement) {
  return statement.scope() == v1::WriteStatement::NAMED && !statement.has_returned();
}

// As ShardWrite::Send. It leaves the request's `others` undone.
Task<absl::StatusOr<bool>> SendToOlderShard(ShardWrite* write);

}  // namespace terrane::proxy
