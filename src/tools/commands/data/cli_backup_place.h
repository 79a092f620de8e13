// The arguments that name a backup and its key.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "backup/shard_jobs.h"
#include "tools/cli_command.h"

namespace terrane::tools {

struct BackupPlace {
  std::string place;
  archive::S3Options s3;
  std::optional<std::string> key_file;
  std::optional<std::string> key_command;

  // Returns the argument of the place.
  Argument& AddTo(Command& command);
  absl::StatusOr<std::unique_ptr<BackupStore>> Open(const Cli& cli) const;
};

void AddJobWishes(Command& command, JobWishes* wishes);

}  // namespace terrane::tools
