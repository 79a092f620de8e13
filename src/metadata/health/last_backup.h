// How recent the backups are, and the warnings when they are not. Pure.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "metadata/state/state.h"
#include "terrane/v1/backup.pb.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::metadata {

// Below feature level 21, the state keeps the last backup in this setting. Users do not see it there.
inline constexpr char kLastBackupSetting[] = "backup.last";
inline constexpr char kBackupWarningSetting[] = "backup.warn_after_seconds";
inline constexpr std::chrono::seconds kUsualBackupWarning = std::chrono::hours(26);

// kInvalidArgument names the field, which the caller calls `field`.
absl::Status CheckBackupPlace(const std::string& place, std::string_view field);
absl::StatusOr<v1::MetadataCommand> CommandToNote(const v1::NoteBackupRequest& request, uint32_t feature_level);
std::optional<v1::LastBackup> LastBackupOf(const State& state, WallTime now);
// The age counts from the last change that it has archived.
v1::LastBackup ContinuousBackupOf(const v1::ArchiveRecord& archive, WallTime now);
std::vector<v1::LastBackup> ContinuousBackupsOf(const State& state, WallTime now);
std::vector<std::string> WarningsAboutBackups(const State& state, WallTime now);

}  // namespace terrane::metadata
