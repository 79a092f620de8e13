// Which shards of a spread collection a query must ask. Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "terrane/v1/metadata_state.pb.h"
#include "terrane/v1/workload.pb.h"

namespace terrane::workload {

enum class Reach : uint8_t { kById, kByValue, kAllShards };

// Not for inserts.
Reach ReachInSpread(const v1::Collection& collection, const v1::QueryShape& shape);
bool Inserts(const v1::QueryShape& shape);
bool IsUniqueIndex(const v1::Index& index);
// The unique indexes that need entries when the collection is spread.
std::vector<const v1::Index*> GlobalIndexesOfSpread(const v1::Collection& collection);

}  // namespace terrane::workload
