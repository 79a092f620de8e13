// A disk that fails by rules (disk_rules.h), for tests. replication/file_system.h and storage/store_disk.h pass their
// operations through the same object, so that the rules apply to the whole disk of a replica. Without such an object,
// files are used directly.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/runtime/disk_rules.h"

namespace terrane {

// Thread-safe.
class DiskFaults {
 public:
  // `always` are rules that always apply. `file` may contain further ones. It is read again before each operation if it
  // has changed; replace it by renaming. A missing file contains no rules; "" means no file. A new file restarts all
  // counts, and stalled operations are judged again. kInvalidArgument: the file has an error. If it gets one later, the
  // process ends with exit code 2.
  static absl::StatusOr<std::shared_ptr<DiskFaults>> Create(std::vector<DiskRule> always, std::filesystem::path file);

  // Call it before each operation. Returns after the delays and stalls that the rules demand. `grows`: see DiskRules.
  DiskVerdict Before(DiskOperation operation, std::string_view path, uint64_t grows = 0);

  // The free space according to the rules; nullopt: they do not limit it.
  std::optional<uint64_t> Room();

 private:
  // Identifies a version of the file.
  struct Version {
    uint64_t inode = 0;
    int64_t changed_ns = 0;
    bool operator==(const Version&) const = default;
  };

  DiskFaults(std::vector<DiskRule> always, std::filesystem::path file)
      : always_(std::move(always)), file_(std::move(file)) {}
  // Requires the lock. Returns true if the rules have changed.
  absl::StatusOr<bool> Read();
  void ReadOrEnd();
  void Note(const DiskVerdict& verdict, std::string_view path);

  const std::vector<DiskRule> always_;
  const std::filesystem::path file_;
  std::mutex mutex_;
  std::condition_variable changed_;
  Version version_;
  DiskRules rules_;
  std::vector<bool> noted_;  // for each rule: whether its first use was logged
  uint64_t generation_ = 0;  // number of the current rules
};

}  // namespace terrane
