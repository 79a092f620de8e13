// Internal: gives back the space of deleted data. RocksDB compacts only when new data arrives.
//
// It uses CompactFiles, in steps that fit the free space, because a full disk ends the process. CompactRange would choose
// its own steps, and would flush.
#pragma once

#include <cstdint>

#include "storage/database.h"

namespace terrane::storage {

// See Store::Compact.
absl::StatusOr<CompactResult> CompactDatabase(const Database& database, const StoreOptions& options,
                                              const CompactWish& wish);

}  // namespace terrane::storage
