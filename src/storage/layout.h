// Internal: the directory of a store, and which database in it is the current one.
#pragma once

#include <atomic>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "storage/store_disk.h"

namespace terrane::storage {

class Layout {
 public:
  Layout(std::filesystem::path directory, std::shared_ptr<StoreDisk> faults)
      : directory_(std::move(directory)), faults_(std::move(faults)) {}

  // Whether there is a store in the directory. kDataLoss: there are databases, but `current` does not say which one is
  // used.
  absl::StatusOr<bool> Exists() const;

  // Create the first database. It is made under another name, and gets its final name when `current` already names it.
  // So after a crash at any time, Exists() can tell an unfinished store from a damaged one.
  absl::StatusOr<std::filesystem::path> BeginCreation() const;
  absl::Status EndCreation() const;

  // kDataLoss: `current`, or the database that it names, is missing or damaged.
  absl::StatusOr<std::filesystem::path> Current() const;
  absl::Status SetCurrent(const std::string& name) const;

  // Makes the empty directory of a new database.
  absl::StatusOr<std::filesystem::path> BeginNext() const;
  // Links or copies the files of a checkpoint into the directory of a new database. Durable on return.
  absl::StatusOr<std::filesystem::path> Import(const std::filesystem::path& checkpoint) const;

  // The name for a new scratch table. Thread-safe.
  std::filesystem::path NextScratch();
  // The scratch table that an earlier process has kept last.
  std::optional<std::filesystem::path> KeptScratch() const;

  // Removes the other scratch tables, databases that are not current, links of interrupted ingests, and incomplete files.
  void RemoveLeftovers() const;

  std::filesystem::path segments() const { return directory_ / "segments"; }
  void RemoveSegment(const std::string& name) const;
  // Names of the files in segments().
  std::vector<std::string> SegmentNames() const;

 private:
  std::filesystem::path directory_;
  std::shared_ptr<StoreDisk> faults_;
  std::atomic<uint64_t> scratches_{0};
};

}  // namespace terrane::storage
