// Which shards of a spread collection a query must ask. Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "terrane/v1/metadata_state.pb.h"
#include "terrane/v1/workload.pb.h"

namespace terrane::workload {

enum class Reach : uint8_t { kById, kByValue, kByField, kAllShards };

// Not for inserts. `field`: that by whose hash the collection is spread; empty: by ranges of `_id`.
Reach ReachInSpread(const v1::Collection& collection, const v1::QueryShape& shape, std::string_view field);
bool Inserts(const v1::QueryShape& shape);
bool IsUniqueIndex(const v1::Index& index);
// The names of the unique indexes that need entries when the collection is spread so.
std::vector<std::string> GlobalIndexesOfSpread(const v1::Collection& collection, std::string_view field);
// Whether such a spread has another field than `_id`.
inline bool IsByField(std::string_view field) {
  return !field.empty() && field != "_id";
}
// That field for a spread collection. Empty for any other one.
std::string FieldOfSpread(const v1::Collection& collection);

}  // namespace terrane::workload
