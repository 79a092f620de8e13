// Times that the metadata service and the writers of a continuous backup agree on.
#pragma once

#include <chrono>

namespace terrane {

inline constexpr std::chrono::milliseconds kUsualBackupPause = std::chrono::seconds(10);
inline constexpr std::chrono::milliseconds kLongestBackupPause = std::chrono::days(365);
inline constexpr std::chrono::milliseconds kBetweenBackupLeases = std::chrono::seconds(1);

}  // namespace terrane
