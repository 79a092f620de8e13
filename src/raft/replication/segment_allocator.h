// Creates the next segment file in the background and fills it with zeros. Once it is synced, writing into it changes
// no metadata of the file system.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "raft/replication/file_system.h"

namespace terrane::replication {

// Call Take, Prepare and Adopt from one thread.
class SegmentAllocator {
 public:
  SegmentAllocator(FileSystem* file_system, std::filesystem::path directory);
  ~SegmentAllocator();

  // Starts to create segment `id` in the background, unless a segment is ready or being created.
  void Prepare(uint64_t id, uint64_t bytes);
  // Allows using an existing file full of zeros as segment `id`.
  void Adopt(uint64_t id, uint64_t bytes);
  // Returns the size of segment `id`, which has at least `bytes`. The file is full of zeros, and its content and name
  // are durable. Waits for the background thread, or creates the file now.
  absl::StatusOr<uint64_t> Take(uint64_t id, uint64_t bytes);

 private:
  struct Spare {
    uint64_t id = 0;
    uint64_t bytes = 0;
    bool ready = false;
    absl::Status status;  // result of creating it
  };
  absl::Status Make(uint64_t id, uint64_t bytes);
  void Run();

  FileSystem* const file_system_;
  const std::filesystem::path directory_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::optional<Spare> spare_;  // at most one
  bool stop_ = false;
  std::thread thread_;
};

}  // namespace terrane::replication
