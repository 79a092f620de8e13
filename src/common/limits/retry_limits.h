// How long a write or a commit can be repeated.
#pragma once

#include <chrono>

namespace terrane {

inline constexpr std::chrono::milliseconds kRetryRecordsLast = std::chrono::minutes(30);

}  // namespace terrane
