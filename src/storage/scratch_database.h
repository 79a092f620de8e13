// Internal: a scratch table as a RocksDB database of its own, without a log. So its errors never concern the store.
#pragma once

#include <rocksdb/cache.h>

#include <filesystem>
#include <memory>

#include "absl/status/statusor.h"
#include "storage/scratch.h"

namespace terrane::storage {

// The name of an empty file in the directory of a kept table.
inline constexpr const char* kMarkOfKeptScratch = "KEPT";

// Opens the kept table in `directory`, or creates both. After an error, the directory is gone.
absl::StatusOr<std::unique_ptr<Scratch>> OpenScratch(std::filesystem::path directory,
                                                     const std::shared_ptr<rocksdb::Cache>& cache);

}  // namespace terrane::storage
