// Sorts the entries of several indexes in bounded memory. What does not fit goes to a temporary file, in sorted runs.
// The file has no name, so no crash leaves it behind.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "common/base/sorted_runs.h"

namespace terrane::storage {

// Not thread-safe. Blocks on the disk. After an error it is of no use. kResourceExhausted: the disk is full.
class EntrySorter {
 public:
  // Entries are ordered by their fields, as in the store (keys.h). `values` has less than 64 KiB.
  struct Entry {
    uint8_t index = 0;
    std::string_view values;
    std::string_view shard_key;
    std::string_view id;
  };
  using CheckRoom = std::function<absl::Status(uint64_t bytes)>;

  // The merge needs 8 KiB for each run, so 16 MiB are enough for about 20 GB. `check_room` is asked before each run.
  EntrySorter(std::filesystem::path directory, size_t memory, CheckRoom check_room)
      : directory_(std::move(directory)), memory_(memory), check_room_(std::move(check_room)) {}
  EntrySorter(const EntrySorter&) = delete;
  EntrySorter& operator=(const EntrySorter&) = delete;

  absl::Status Add(const Entry& entry);
  // Call it after the last Add. Moves to the first entry.
  absl::Status Finish();

  bool Valid() const { return !current_.empty(); }
  // Valid until Next.
  Entry entry() const { return EntryOf(current_); }
  // The same as one string. Such strings have the order of their entries.
  std::string_view record() const { return current_; }
  static Entry EntryOf(std::string_view record);
  absl::Status Next();

 private:
  // A record in `arena_`, and the eight of its bytes that are being compared.
  struct Reference {
    uint64_t word = 0;
    uint32_t offset = 0;
    uint32_t size = 0;
  };

  std::string_view RecordOf(const Reference& reference) const { return {&arena_[reference.offset], reference.size}; }
  // Sorted references point all over the arena, so a loop asks for a later record in advance.
  void PrefetchAfter(const Reference& reference) const;
  void Sort();
  absl::Status Spill();

  const std::filesystem::path directory_;
  const size_t memory_;
  const CheckRoom check_room_;
  std::string arena_;
  size_t used_ = 0;  // of the arena
  std::vector<Reference> references_;
  size_t next_ = 0;                 // of references_, if there is no file
  std::optional<SortedRuns> runs_;  // nullopt: there is no file
  std::string_view current_;
};

}  // namespace terrane::storage
