// Internal: does the reads of a PrefetchList.
#pragma once

#include "common/runtime/executor.h"
#include "storage/database.h"
#include "storage/prefetch_list.h"

namespace terrane::storage {

// Whether none of the reads needs the disk.
bool IsInMemory(const Database& database, const PrefetchList& list);

// Lets `readers` do the reads that need the disk, and waits for them. Stops at a quarter of the cache. Ignores errors,
// because the caller meets them again.
void Prefetch(const Database& database, const PrefetchList& list, Executor* readers);

}  // namespace terrane::storage
