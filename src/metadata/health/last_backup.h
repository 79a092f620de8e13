// The last backup that has succeeded, and the warning when it is old. Pure.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "metadata/state/state.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::metadata {

// The state keeps it among the settings, so that clusters of all feature levels can. Users do not see it there.
inline constexpr char kLastBackupSetting[] = "backup.last";
inline constexpr char kBackupWarningSetting[] = "backup.warn_after_seconds";
inline constexpr std::chrono::seconds kUsualBackupWarning = std::chrono::hours(26);

absl::StatusOr<v1::MetadataCommand> CommandToNote(const v1::LastBackup& backup);
std::optional<v1::LastBackup> LastBackupOf(const State& state, WallTime now);
// Empty: the backup is young enough.
std::string WarningAboutBackup(const State& state, const v1::LastBackup& backup);

}  // namespace terrane::metadata
