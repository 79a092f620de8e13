// Divides work among the threads of a pool, and waits for it.
#pragma once

#include <cstddef>

#include "absl/functional/function_ref.h"
#include "common/runtime/executor.h"

namespace terrane {

// Both call `work` once for each number below `count`, on at most `threads` threads, and return when all calls have ended.
// The calls begin in the order of their numbers. If `pool` is null or refuses, the caller makes them all.

// The caller is one of the threads. So a task of the pool may call it, however busy the pool is.
void WorkSideBySide(Executor* pool, size_t count, size_t threads, absl::FunctionRef<void(size_t)> work);
// The caller only waits. Do not call it from a task of the pool.
void HandOverWork(Executor* pool, size_t count, size_t threads, absl::FunctionRef<void(size_t)> work);

}  // namespace terrane
