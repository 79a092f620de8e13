// The part of a sort that is on disk: runs of sorted records in one temporary file, and their merge in one pass. Pure; the
// caller provides the file.
//
// A record has a key and perhaps a payload. Of equal keys, that of the earlier run comes first. The merge holds only the
// next key of each run, so payloads may be large. The file is cut into blocks with checksums.
//
// Not thread-safe. After an error it is of no use.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"

namespace terrane {

// Disappears with this object. Not thread-safe. Both functions may wait for the disk.
class SpillFile {
 public:
  virtual ~SpillFile() = default;
  // kResourceExhausted: there is no room.
  virtual absl::Status Append(std::string_view bytes) = 0;
  // Fills all of `bytes` with what was appended before.
  virtual absl::Status Read(int64_t offset, std::span<char> bytes) = 0;
};

class SortedRuns {
 public:
  struct Settings {
    std::string name;        // of the file, for errors: "a temporary file"
    size_t block_bytes = 0;  // the merge reads at least one block of each run; more than 4
    size_t merge_bytes = 0;  // for all runs together, if that is more
  };
  SortedRuns(std::unique_ptr<SpillFile> file, Settings settings);

  // The records of a run must come in their order. Keys and payloads have less than 2 GiB.
  absl::Status Add(std::string_view key, std::string_view payload = {});
  absl::Status EndRun();

  // Call it after the last run. Moves to the first record.
  absl::Status BeginMerge();
  bool Valid() const { return !heap_.empty(); }
  // Valid until Next.
  std::string_view key() const { return heap_.front()->key; }
  // Sets `payload` to that of the record which it leaves. It may be null if there is none.
  absl::Status Next(std::string* payload = nullptr);

  // What the merge holds now.
  size_t held_bytes() const { return held_bytes_; }

 private:
  // A record is there as: twice the size of its key, plus 1 if it has a payload; the key; then perhaps size and payload.
  struct Run {
    int64_t offset = 0;  // of the first block that is not in the buffer
    int64_t end = 0;
    std::string buffer;
    size_t taken = 0;  // of the buffer
    std::string_view key;
    bool has_payload = false;

    size_t buffered() const { return buffer.size() - taken; }
  };

  absl::Status Put(std::string_view bytes);
  absl::Status Flush();
  // Reads blocks until the run has buffered so many bytes.
  absl::Status Fill(Run* run, size_t needed);
  absl::Status TakeSize(Run* run, uint32_t* size);
  absl::Status TakeKey(Run* run);
  absl::Status TakePayload(Run* run, std::string* payload);
  absl::Status Damaged() const;
  static bool IsLater(const Run* a, const Run* b);

  const std::unique_ptr<SpillFile> file_;
  const Settings settings_;
  int64_t file_bytes_ = 0;
  std::string blocks_;  // that are being written or checked
  size_t filled_ = 0;   // of blocks_, while they are written
  size_t room_ = 0;     // in the last of them
  std::vector<Run> runs_;
  std::vector<Run*> heap_;  // the run with the least key is in front
  size_t held_bytes_ = 0;
};

}  // namespace terrane
