// For tests: lets one process make the wall clock of another one jump. Both map the same small file.
#pragma once

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <memory>

#include "common/base/disk.h"

namespace terrane {

// Milliseconds that are added to the wall clock.
using ClockJump = std::atomic<int64_t>;

// A missing file is created, with a jump of 0.
inline absl::StatusOr<std::shared_ptr<ClockJump>> MapClockJump(const std::filesystem::path& path) {
  const int file = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (file < 0) return FileError(errno, "cannot open", path);
  const int error = ::posix_fallocate(file, 0, sizeof(ClockJump));
  void* const memory =
      error == 0 ? ::mmap(nullptr, sizeof(ClockJump), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0) : MAP_FAILED;
  absl::Status failure = FileError(error != 0 ? error : errno, "cannot map", path);
  ::close(file);
  if (memory == MAP_FAILED) return failure;
  return std::shared_ptr<ClockJump>(static_cast<ClockJump*>(memory),
                                    [](ClockJump* jump) { ::munmap(jump, sizeof(ClockJump)); });
}

}  // namespace terrane
