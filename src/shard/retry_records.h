// Tells apart the records that a search by statement finds.
#pragma once

#include <string_view>

#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// A write without the shard key runs as a transaction, whose outcome has the write's retry id and a key that no document has.
// A move lists all records by statement. So a search for the write's earlier changes must pass over that one.
inline bool IsBareOutcome(std::string_view bytes) {
  terrane::v1::RetryRecord record;
  return record.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) &&
         record.decision() != terrane::v1::RetryRecord::NO_TRANSACTION && !record.of_key_change();
}

}  // namespace terrane::shard
