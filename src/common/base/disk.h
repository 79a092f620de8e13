// The disk that contains a process's files: its errors, its space, and the reserve that is kept free for work that must
// continue when the disk is full.
#pragma once

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace terrane {

// "<what> <path>: <the system's message>".
//   kNotFound            the file does not exist
//   kResourceExhausted   the disk or the quota is full
//   kFailedPrecondition  the process has no right to do it, or the file system is read-only
//   kInternal            everything else
absl::Status FileError(int error, std::string_view what, const std::filesystem::path& path);
// The same for a failed read. A sector that cannot be read is damage: kDataLoss.
absl::Status ReadError(int error, std::string_view what, const std::filesystem::path& path);

// Space on the disk that contains a path. Like `df`, it leaves out what is reserved for root.
struct DiskSpace {
  uint64_t total_bytes = 0;
  uint64_t free_bytes = 0;
};
absl::StatusOr<DiskSpace> AskDiskSpace(const std::filesystem::path& path);

// The default reserve: 2 % of the disk, but at least 256 MiB, which is enough to write out what is in memory, and at
// most 1 GiB. On a very small disk it is a quarter of the disk.
constexpr uint64_t DefaultDiskReserve(uint64_t total_bytes) {
  constexpr uint64_t kGreatest = uint64_t{1} << 30;
  constexpr uint64_t kLeast = uint64_t{256} << 20;
  return std::clamp(total_bytes / 50, std::min(kLeast, total_bytes / 4), kGreatest);
}

// What is only kept for other replicas, such as old log entries, gives way when less than this is free.
constexpr uint64_t RoomToKeepFree(uint64_t total_bytes, uint64_t reserve_bytes) {
  return total_bytes / 20 + reserve_bytes;
}

}  // namespace terrane
