// What the sections that make and restore backups share.
#pragma once

#include <filesystem>
#include <functional>

#include "backup/backup_maker.h"

namespace terrane::bench {

absl::StatusOr<double> SecondsOf(const std::function<absl::Status()>& work);

// As `terrane backup create`.
absl::StatusOr<tools::MadeBackup> BackUp(client::Client& client, const std::filesystem::path& folder);

// As `terrane restore`.
absl::Status RestoreFrom(client::Client& client, const std::filesystem::path& folder);

}  // namespace terrane::bench
