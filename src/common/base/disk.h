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

// The least reserve with which a replica can write out its log and compact its files: 256 MiB, or a quarter of a smaller disk.
constexpr uint64_t LeastDiskReserve(uint64_t total_bytes) {
  return std::min(uint64_t{256} << 20, total_bytes / 4);
}

// 2 % of the disk, but at least the least reserve, and at most 1 GiB.
constexpr uint64_t DefaultDiskReserve(uint64_t total_bytes) {
  return std::clamp(total_bytes / 50, LeastDiskReserve(total_bytes), uint64_t{1} << 30);
}

// The usual sizes of buffers and files fit into a reserve of 256 MiB. On a smaller disk, they shrink with the reserve.
constexpr uint64_t ScaledToDisk(uint64_t bytes, uint64_t total_bytes) {
  constexpr uint64_t kUsualMebibytes = 1024;
  constexpr uint64_t kLeastMebibytes = 16;
  const uint64_t mebibytes = total_bytes >> 20;
  return total_bytes == 0 || mebibytes >= kUsualMebibytes
             ? bytes
             : bytes / kUsualMebibytes * std::max(mebibytes, kLeastMebibytes);
}

// The free space below which each kind of work in the reserve stops. Each leaves room for the next ones, which free space.
struct DiskFloors {
  constexpr explicit DiskFloors(uint64_t total_bytes) : flush(LeastDiskReserve(total_bytes) / 16) {}

  uint64_t flush;  // the rest is for the next files of the logs
  uint64_t compaction = 2 * flush;
  uint64_t entries = 4 * flush;  // a follower takes no more
  uint64_t deletes = 5 * flush;  // a leader proposes no more
};

// What is only kept for other replicas, such as old log entries, gives way when less than this is free.
constexpr uint64_t RoomToKeepFree(uint64_t total_bytes, uint64_t reserve_bytes) {
  return total_bytes / 20 + reserve_bytes;
}

}  // namespace terrane
