// The lease under which the new owner of a reversible move serves (docs/internals/disasters.md).
#pragma once

#include <chrono>

namespace terrane {

// From the moment at which the owner has asked for it.
inline constexpr std::chrono::seconds kWindowLease{8};
// A forced rollback waits so long, because the clocks of two machines differ in their speed.
inline constexpr std::chrono::seconds kWaitForWindowLease = kWindowLease + std::chrono::seconds(1);

}  // namespace terrane
