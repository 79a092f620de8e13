// The files of a backup (docs/backup.md): manifest.json, and a file of BSON documents for each collection and shard. The
// manifest is written last, so a folder without it holds no backup.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "terrane/v1/backup.pb.h"

namespace terrane::tools {

inline constexpr uint32_t kBackupFormat = 1;

// Gets a line about the work so far, on any thread, one call at a time. Its error ends the work.
using Tell = std::function<absl::Status(const std::string&)>;

// Durable on return.
absl::Status WriteManifest(const std::filesystem::path& folder, const v1::BackupManifest& manifest);
// Reads the manifest, and compares all files with their sizes and checksums. kNotFound: the folder holds no backup.
// kDataLoss names a damaged file. kFailedPrecondition: a newer version has made it.
absl::StatusOr<v1::BackupManifest> OpenBackup(const std::filesystem::path& folder, const Tell& tell);

// Of all chunks together: documents, bytes, and the sum of their hashes.
v1::Digest TotalOf(const v1::BackupManifest& manifest);
// 32 hex digits.
std::string SumText(const v1::Digest& digest);

// Runs work(0) to work(jobs - 1) on up to `threads` threads. Begins no more jobs after an error, and returns the first one.
absl::Status RunJobs(size_t jobs, size_t threads, const std::function<absl::Status(size_t)>& work);

}  // namespace terrane::tools
