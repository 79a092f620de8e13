// Makes the new document of an upsert without the shard key. This header includes gRPC.
#pragma once

#include "proxy/write/shard_write.h"

namespace terrane::proxy {

struct Upserted {
  NewDocument made;
  v1::RetryRecord counts;
  bool has_new_id = false;
  bool needs_timestamps = false;  // which only a shard can give
};

absl::StatusOr<Upserted> MakeUpserted(const WriteContext& context, const v1::WriteStatement& statement);

}  // namespace terrane::proxy
