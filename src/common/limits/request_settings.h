// The names of the cluster's settings that reach the proxies as v1::RequestSettings.
#pragma once

#include <string_view>

namespace terrane {

inline constexpr char kReadConcernSetting[] = "drivers.read_concern";
inline constexpr char kWriteConcernSetting[] = "drivers.write_concern";
inline constexpr char kWriteTimeoutSetting[] = "drivers.write_timeout_ms";
// A word for each lock, with spaces between them. Proxies begin no write while it is set.
inline constexpr char kWriteLocksSetting[] = "writes.locks";
// A word begins so while its lock waits for the running writes. Shards obey only the other words.
inline constexpr std::string_view kWaitingLockPrefix = "waits:";
// Not empty while a restore into the cluster has not finished.
inline constexpr char kRestoreSetting[] = "restore.unfinished";

inline constexpr char kWritesAreLocked[] =
    "writes are locked by db.fsyncLock(), until db.fsyncUnlock() or: terrane settings reset writes.locks";
inline constexpr char kMemberIsLocked[] =
    "writes are locked by db.fsyncLock(), until db.fsyncUnlock() or a restart of the locked member";

inline bool IsRequestSetting(std::string_view name) {
  return name == kReadConcernSetting || name == kWriteConcernSetting || name == kWriteTimeoutSetting ||
         name == kWriteLocksSetting;
}

}  // namespace terrane
