#include "tools/commands/data/cli_backup_place.h"

#include "backup/backup_archive.h"
#include "backup/backup_secret.h"
#include "tools/commands/data/cli_backup_schedule.h"
#include "tools/long_command.h"

namespace terrane::tools {

Argument& BackupPlace::AddTo(Command& command) {
  Argument& folder = command.Add("folder", &place, "Directory of the backup on this machine, or s3://BUCKET/PREFIX");
  AddS3Options(command, &s3);
  const auto set = [](std::optional<std::string>* target) {
    return [target](const std::string& text) {
      *target = text;
      return absl::OkStatus();
    };
  };
  command.Add("--key-file", "FILE", "The backup is encrypted with the key in this file", set(&key_file));
  command.Add("--key-command", "COMMAND", "The same with a shell command that prints the key", set(&key_command));
  return folder;
}

absl::StatusOr<std::unique_ptr<BackupStore>> BackupPlace::Open(const Cli& cli) const {
  TERRANE_ASSIGN_OR_RETURN(
      std::unique_ptr<BackupStore> store,
      archive::OpenBackupStore(place, s3, cli.deadline.value_or(std::chrono::minutes(1)), IsInterrupted));
  if (!key_file && !key_command) return store;
  if (key_file && key_command) return InvalidArgument("give --key-file or --key-command, not both");
  TERRANE_ASSIGN_OR_RETURN(const std::string secret, key_file ? SecretInFile(*key_file, "--key-file")
                                                              : SecretOfCommand(*key_command, "--key-command"));
  TERRANE_RETURN_IF_ERROR(UseSecret(*store, secret));
  return store;
}

void AddJobWishes(Command& command, JobWishes* wishes) {
  AddBackupRate(command, &wishes->bytes_per_second);
  command.Add("--through-command", &wishes->through_command,
              "All files pass through this command; the shards learn neither the place nor the keys of S3");
}

}  // namespace terrane::tools
