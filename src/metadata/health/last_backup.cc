#include "metadata/health/last_backup.h"

#include <algorithm>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "common/base/status.h"
#include "common/base/units.h"

namespace terrane::metadata {

absl::StatusOr<v1::MetadataCommand> CommandToNote(const v1::LastBackup& backup) {
  constexpr size_t kLongestPlace = 4096;
  if (backup.place().empty() || backup.place().size() > kLongestPlace)
    return InvalidArgument("backup.place must have 1 to ", kLongestPlace, " bytes");
  if (backup.from_ms() <= 0 || backup.until_ms() < backup.from_ms())
    return InvalidArgument("backup.from_ms must be positive, and not after backup.until_ms");
  v1::MetadataCommand command;
  command.mutable_set_setting()->set_name(kLastBackupSetting);
  command.mutable_set_setting()->set_value(StrCat(backup.from_ms(), " ", backup.until_ms(), " ", backup.place()));
  return command;
}

std::optional<v1::LastBackup> LastBackupOf(const State& state, WallTime now) {
  const std::vector<std::string> parts = absl::StrSplit(state.Setting(kLastBackupSetting), absl::MaxSplits(' ', 2));
  int64_t from_ms = 0;
  int64_t until_ms = 0;
  if (parts.size() != 3 || !absl::SimpleAtoi(parts[0], &from_ms) || !absl::SimpleAtoi(parts[1], &until_ms))
    return std::nullopt;
  v1::LastBackup backup;
  backup.set_place(parts[2]);
  backup.set_from_ms(from_ms);
  backup.set_until_ms(until_ms);
  backup.set_age_ms(std::max<int64_t>(now.count() - until_ms, 0));
  return backup;
}

std::string WarningAboutBackup(const State& state, const v1::LastBackup& backup) {
  int64_t seconds = 0;
  if (!absl::SimpleAtoi(state.Setting(kBackupWarningSetting), &seconds)) seconds = kUsualBackupWarning.count();
  if (seconds == 0 || backup.age_ms() <= seconds * 1000) return "";
  return StrCat("backups have stopped: the last one, in ", backup.place(), ", is ",
                FormatMillis(static_cast<double>(backup.age_ms())), " old (", kBackupWarningSetting, ")");
}

}  // namespace terrane::metadata
