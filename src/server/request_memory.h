// Gives document/work_meter.h the figures of this process.
#pragma once

#include <cstdint>

namespace terrane::server {

// Call it once, before any thread. `cache_bytes`: of the store, if there is one. Needs jemalloc, so a build with
// sanitizers has no such limits.
void LimitMemoryOfRequests(uint64_t cache_bytes = 0);

}  // namespace terrane::server
