#include "metadata/health/last_backup.h"

#include <algorithm>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "common/base/status.h"
#include "common/base/units.h"
#include "common/limits/backup_limits.h"
#include "common/limits/feature_level.h"

namespace terrane::metadata {
namespace {

v1::LastBackup BackupOf(const v1::ArchiveRecord& archive, int64_t reached_ms, WallTime now) {
  v1::LastBackup backup;
  backup.set_place(archive.place());
  backup.set_from_ms(archive.content().from_ms());
  backup.set_until_ms(archive.content().until_ms());
  backup.set_age_ms(std::max<int64_t>(now.count() - reached_ms, 0));
  return backup;
}

std::string AgeOfBackup(const v1::LastBackup& backup) {
  return FormatMillis(static_cast<double>(backup.age_ms()));
}

std::string RemedyForBackup(const v1::ArchiveRecord& archive) {
  if (archive.paused()) return "It is paused (terrane job resume " + JobIdOf(archive) + ")";
  if (archive.has_schedule()) return "See terrane job show " + JobIdOf(archive);
  return "Repeat terrane backup create --follow, or give it up with terrane job cancel " + JobIdOf(archive);
}

}  // namespace

absl::Status CheckBackupPlace(const std::string& place, std::string_view field) {
  constexpr size_t kLongestPlace = 4096;
  if (!place.empty() && place.size() <= kLongestPlace) return absl::OkStatus();
  return InvalidArgument(field, " must have 1 to ", kLongestPlace, " bytes");
}

absl::StatusOr<v1::MetadataCommand> CommandToNote(const v1::NoteBackupRequest& request, uint32_t feature_level) {
  constexpr size_t kLongestDamage = 8192;
  v1::MetadataCommand command;
  if (request.has_note()) {
    const v1::ArchiveNote& note = *command.mutable_change_archive()->mutable_note() = request.note();
    TERRANE_RETURN_IF_ERROR(CheckBackupPlace(note.place(), "note.place"));
    if (note.every_ms() < 0 || note.every_ms() > kLongestBackupPause.count())
      return InvalidArgument("note.every_ms must lie between 0 and a year");
    if (note.damage().size() > kLongestDamage)
      return InvalidArgument("note.damage has more than ", kLongestDamage, " bytes");
    return command;
  }
  const v1::LastBackup& backup = request.backup();
  TERRANE_RETURN_IF_ERROR(CheckBackupPlace(backup.place(), "backup.place"));
  if (backup.from_ms() <= 0 || backup.until_ms() < backup.from_ms())
    return InvalidArgument("backup.from_ms must be positive, and not after backup.until_ms");
  if (feature_level < kVersion03Level) {
    command.mutable_set_setting()->set_name(kLastBackupSetting);
    command.mutable_set_setting()->set_value(StrCat(backup.from_ms(), " ", backup.until_ms(), " ", backup.place()));
    return command;
  }
  v1::ArchiveNote& note = *command.mutable_change_archive()->mutable_note();
  note.set_place(backup.place());
  note.set_archived_ms(backup.until_ms());
  note.mutable_content()->set_from_ms(backup.from_ms());
  note.mutable_content()->set_until_ms(backup.until_ms());
  return command;
}

std::optional<v1::LastBackup> LastBackupOf(const State& state, WallTime now) {
  for (const auto& [place, archive] : state.archives()) {
    if (archive.is_last()) return BackupOf(archive, archive.content().until_ms(), now);
  }
  const std::vector<std::string> parts = absl::StrSplit(state.Setting(kLastBackupSetting), absl::MaxSplits(' ', 2));
  int64_t from_ms = 0;
  int64_t until_ms = 0;
  if (parts.size() != 3 || !absl::SimpleAtoi(parts[0], &from_ms) || !absl::SimpleAtoi(parts[1], &until_ms))
    return std::nullopt;
  v1::ArchiveRecord archive;
  archive.set_place(parts[2]);
  archive.mutable_content()->set_from_ms(from_ms);
  archive.mutable_content()->set_until_ms(until_ms);
  return BackupOf(archive, until_ms, now);
}

v1::LastBackup ContinuousBackupOf(const v1::ArchiveRecord& archive, WallTime now) {
  constexpr int kMissedRounds = 3;
  constexpr int64_t kForTakeoverMs = 30'000;  // also covers an election, and the slower rounds beside a base
  v1::LastBackup backup = BackupOf(archive, archive.archived_ms(), now);
  backup.set_job(JobIdOf(archive));
  backup.set_is_overdue(backup.age_ms() > kMissedRounds * archive.every_ms() + kForTakeoverMs);
  backup.set_is_damaged(!archive.damage().empty());
  return backup;
}

std::vector<v1::LastBackup> ContinuousBackupsOf(const State& state, WallTime now) {
  std::vector<v1::LastBackup> backups;
  for (const auto& [place, archive] : state.archives()) {
    if (IsContinuous(archive)) backups.push_back(ContinuousBackupOf(archive, now));
  }
  return backups;
}

std::vector<std::string> WarningsAboutBackups(const State& state, WallTime now) {
  std::vector<std::string> warnings;
  std::optional<v1::LastBackup> last = LastBackupOf(state, now);
  for (const v1::LastBackup& backup : ContinuousBackupsOf(state, now)) {
    if (backup.is_damaged())
      warnings.push_back(StrCat("the backup in ", backup.place(), " is damaged. See terrane job show ", backup.job()));
    if (!backup.is_overdue()) continue;
    warnings.push_back(StrCat("backups have stopped: ", backup.place(), " lacks the changes of the last ",
                              AgeOfBackup(backup), ". ", RemedyForBackup(state.archives().at(backup.place()))));
    if (last && last->place() == backup.place()) last.reset();
  }
  int64_t seconds = 0;
  if (!absl::SimpleAtoi(state.Setting(kBackupWarningSetting), &seconds)) seconds = kUsualBackupWarning.count();
  if (last && seconds != 0 && last->age_ms() > seconds * 1000) {
    warnings.push_back(StrCat("backups have stopped: the last one, in ", last->place(), ", is ", AgeOfBackup(*last),
                              " old (", kBackupWarningSetting, ")"));
  }
  return warnings;
}

}  // namespace terrane::metadata
