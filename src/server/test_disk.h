// Settings that make the disk of a shard's replica fail, for tests.
#pragma once

#include <chrono>
#include <filesystem>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "common/runtime/command_line.h"
#include "common/runtime/disk_faults.h"

namespace terrane::server {

struct TestDisk {
  std::chrono::milliseconds sync_delay{0};
  std::string faults;

  void Define(CommandLine* line);
  // Null without such settings. `directory` is that of the process.
  absl::StatusOr<std::shared_ptr<DiskFaults>> Open(const std::filesystem::path& directory) const;
};

}  // namespace terrane::server
