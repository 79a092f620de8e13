// Debian's libraries are not instrumented, and use futexes and atomics that ThreadSanitizer cannot see. So programs of the
// preset `tsan` get a few functions in front of the libraries' own. Each one states only an order that the library guarantees.
#pragma once

#include <dlfcn.h>

#include <cstdlib>

// NOLINTBEGIN(bugprone-reserved-identifier): clang-tidy does not find the header of GCC's sanitizer
extern "C" void __tsan_acquire(void* address);
extern "C" void __tsan_release(void* address);
// NOLINTEND(bugprone-reserved-identifier)

namespace terrane::tsan {

// The library's function that the caller replaces. It has the same symbol.
template <typename Function>
[[gnu::noinline]] Function* Original() {
  Dl_info caller;
  if (dladdr(__builtin_return_address(0), &caller) == 0 || caller.dli_sname == nullptr) std::abort();
  return reinterpret_cast<Function*>(dlsym(RTLD_NEXT, caller.dli_sname));
}

}  // namespace terrane::tsan
