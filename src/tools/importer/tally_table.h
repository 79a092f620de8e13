// Adds up tallies by key, in bounded memory. What does not fit is divided by the hash of the key among temporary files,
// which are then added up one by one. The files have no names, so a killed process leaves none behind.
// Not thread-safe. Blocks on the disk.
#pragma once

#include <cstdint>
#include <cstdio>
#include <functional>
#include <limits>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"

namespace terrane::tools {

// Of the documents with one key.
struct Tally {
  int64_t surplus = 0;                                       // their number in the source, less that in the target
  uint64_t digest = 0;                                       // the same for the sum of their hashes
  int64_t expires_ms = std::numeric_limits<int64_t>::min();  // when the last of them expires
};

class TallyTable {
 public:
  using Visitor = std::function<absl::Status(const std::string& key, const Tally&)>;

  TallyTable(std::string directory, size_t memory) : directory_(std::move(directory)), memory_(memory) {}

  absl::Status Add(const std::string& key, const Tally& tally);
  // Visits each key whose surplus or digest is not 0, in any order, until `visit` fails. Call it once.
  absl::Status Finish(const Visitor& visit);

 private:
  struct Closer {
    void operator()(std::FILE* file) const { std::fclose(file); }
  };
  using File = std::unique_ptr<std::FILE, Closer>;

  absl::Status Spill();
  absl::Status AddFile(File file);
  absl::Status FileError() const;

  const std::string directory_;
  const size_t memory_;
  uint64_t depth_ = 0;  // how often these keys were divided before
  absl::flat_hash_map<std::string, Tally> tallies_;
  size_t used_ = 0;
  std::vector<File> files_;
};

}  // namespace terrane::tools
