// The operations of a BulkWrite, prepared for the shards. Pure.
#pragma once

#include <deque>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "document/shard_key.h"
#include "proxy/write/modify_statement.h"
#include "terrane/v1/documents.pb.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::proxy {

// One operation.
struct BulkPart {
  int index = 0;     // in the request
  absl::Status bad;  // the operation is wrong, and nothing else is set
  // Names its document by the full key. A shard runs many such operations in one call.
  v1::ShardBulkRequest::Operation operation;
  std::string inserted_id;  // of an insert: BSON {_id: ..}
  // An operation that must search for its documents. It is a statement of its own.
  std::optional<Modification> statement;
};

// Prepares operation `index`. `retry` is that of the first operation, `now_ms` is $$NOW in filters.
BulkPart PrepareBulkPart(const OpenCollection& collection, const v1::BulkWriteRequest& request, int index,
                         const v1::RetryId& retry, int64_t now_ms);

}  // namespace terrane::proxy
