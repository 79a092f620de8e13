// The operations of `terrane bulk`, written as for MongoDB's bulkWrite:
//
//   {"insert": {"_id": 1}}                                    also {"insertOne": {"document": {"_id": 1}}}
//   {"updateOne": {"filter": {"_id": 1}, "update": {"$inc": {"n": 1}}, "upsert": true}}     also updateMany
//   {"replaceOne": {"filter": {"_id": 1}, "replacement": {"n": 1}, "upsert": true}}
//   {"deleteOne": {"filter": {"_id": 1}}}                     also deleteMany
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/status/statusor.h"
#include "terrane/v1/transactions.pb.h"

namespace terrane::tools {

// Reads one operation; its documents become BSON. `line` and `column` are its place in the file, from 1. Errors name
// the place of what is wrong.
absl::StatusOr<v1::BulkOperation> ReadBulkOperation(std::string_view json, int64_t line, int64_t column);
// The same for `terrane apply`, whose operations may have "collection" and "mustMatch" beside their name.
absl::StatusOr<v1::ApplyOperation> ReadApplyOperation(std::string_view json, int64_t line, int64_t column);

}  // namespace terrane::tools
