// The table files of a store, for checking them against their checksums.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"

namespace terrane::storage {

class Database;

struct LiveFile {
  uint64_t number = 0;  // later files have greater ones
  std::string path;
  uint64_t bytes = 0;
};

// Stands for the database that the store had when this object was made. It does not keep that database or its files from
// being removed, except during a call. Thread-safe.
class TableFiles {
 public:
  // Takes the size of each read before it is made, and may wait. False ends the check.
  using Pace = std::function<bool(uint64_t bytes)>;

  TableFiles() = default;  // of a store without files
  explicit TableFiles(const std::shared_ptr<Database>& database);

  // False after a checkpoint has replaced the database.
  bool IsSameDatabase(const TableFiles& other) const;
  // It is removed with the database. A checkpoint takes no foreign file from it.
  const std::filesystem::path& directory() const { return directory_; }

  // The files in use, by ascending numbers. Holds up flushes for a moment.
  std::vector<LiveFile> List() const;
  // Reads all blocks of the file from the disk, past the block cache and, if the file system can, past the page cache.
  // Does not call StoreOptions::on_damage. Errors:
  //   kDataLoss   the file is in use, and two reads have failed
  //   kNotFound   the file is missing. That is damage only if List() still has it
  //   kCancelled  by `pace`, or the database is closed
  //   others      the file cannot be opened now
  absl::Status Check(const LiveFile& file, const Pace& pace) const;

 private:
  std::weak_ptr<Database> database_;
  std::filesystem::path directory_;
};

// Reads all blocks of a table file; other files pass. kDataLoss: it is damaged.
absl::Status CheckFileOfCheckpoint(const std::filesystem::path& path);

}  // namespace terrane::storage
