// Rules for tests that say which disk operations fail. One rule in each line; # begins a comment:
//
//   OPERATION FILES [from N] [times M] ACTION
//
//   sync any stall                   every sync waits until the rules change
//   sync any delay 50ms              every sync takes 50 ms longer
//   write log from 3 times 1 fail    the third write to a segment of the Raft log fails with EIO
//   read sst times 1 flip            the next read of a table file returns a flipped bit
//   write any full 1MB               the disk has room for 1 MB more; the write that exceeds it is cut short
//
//   OPERATION  read, write, or sync (of a file or a directory)
//   FILES      log (segments of the Raft log), wal, sst, manifest (files of RocksDB), other (identity, peers,
//              directories and so on), or any
//   from N     begins with the N-th operation that matches the rule, counted since the rules were set; default 1
//   times M    applies to M operations; default: all later ones
//
// Pure: no disk, clock or thread. disk_faults.h applies the rules to a process.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace terrane {

enum class DiskOperation { kRead, kWrite, kSync };
enum class DiskFiles { kLog, kWal, kSst, kManifest, kOther };
enum class DiskAction { kFail, kStall, kDelay, kFlip, kFull };

// The kind of a file, judged only by its name.
DiskFiles DiskFilesOf(std::string_view path);

struct DiskRule {
  DiskOperation operation = DiskOperation::kSync;
  std::optional<DiskFiles> files;  // nullopt: any
  uint64_t from = 1;
  std::optional<uint64_t> times;
  DiskAction action = DiskAction::kFail;
  std::chrono::milliseconds delay{0};  // kDelay
  uint64_t room = 0;                   // kFull
  std::string text;                    // as written in the file
};

// kInvalidArgument: the message names the line and what was expected.
absl::StatusOr<std::vector<DiskRule>> ParseDiskRules(std::string_view text);

// What should happen to an operation. Several fields may be set.
struct DiskVerdict {
  bool fail = false;
  bool stall = false;
  bool full = false;
  uint64_t fits = 0;             // if full: how many of the bytes by which the file grows still fit
  std::optional<uint64_t> flip;  // the bit to flip, modulo the number of bits
  std::chrono::milliseconds delay{0};
  std::vector<size_t> rules;  // the rules that applied
};

// Use it from one thread at a time.
class DiskRules {
 public:
  DiskRules() = default;
  explicit DiskRules(std::vector<DiskRule> rules);

  // `grows`: by how many bytes a write makes its file longer. Overwriting needs no space, and removing files frees
  // none.
  DiskVerdict Decide(DiskOperation operation, DiskFiles files, uint64_t grows);

  // The remaining space for files of any kind; nullopt: no rule limits it.
  std::optional<uint64_t> Room() const;
  const std::vector<DiskRule>& rules() const { return rules_; }

 private:
  std::vector<DiskRule> rules_;
  std::vector<uint64_t> met_;   // for each rule: matching operations so far
  std::vector<uint64_t> room_;  // for each rule: remaining space
};

// Flips a bit in `size` bytes. REQUIRES: size > 0.
void FlipBit(char* data, size_t size, uint64_t bit);

}  // namespace terrane
