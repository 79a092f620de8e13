// terrane backup schedule, and the options that it shares with the other commands for backups.
#pragma once

#include <cstdint>
#include <string>

#include "storage/archive/s3_place.h"
#include "tools/cli_command.h"

namespace terrane::tools {

// The name under which the cluster knows an archive, however the operator has spelled its place.
std::string NameOfBackupPlace(const std::string& place);

void AddS3Options(Command& command, archive::S3Options* s3);
void AddS3WriteOptions(Command& command, archive::S3Options* s3);
void AddBackupRate(Command& command, int64_t* bytes_per_second);

void AddBackupSchedule(Command& group, Cli& cli);

}  // namespace terrane::tools
