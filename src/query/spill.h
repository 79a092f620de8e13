// Temporary files for stages that have more data than they may keep in memory. The caller of a run provides them.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace terrane::query {

// Disappears with this object. Not thread-safe. Both functions may wait for the disk.
class SpillFile {
 public:
  virtual ~SpillFile() = default;
  // kResourceExhausted: there is no room.
  virtual absl::Status Append(std::string_view bytes) = 0;
  // Fills all of `bytes` with what was appended before.
  virtual absl::Status Read(int64_t offset, std::span<char> bytes) = 0;
};

// Thread-safe. Must outlive its files.
class SpillSpace {
 public:
  virtual ~SpillSpace() = default;
  virtual absl::StatusOr<std::unique_ptr<SpillFile>> NewFile() = 0;
};

}  // namespace terrane::query
