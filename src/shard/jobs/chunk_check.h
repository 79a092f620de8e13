// Compares the documents and retry records of a chunk with its running digest, slowly, while writes continue.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>

#include "absl/status/statusor.h"
#include "shard/core.h"

namespace terrane::shard {

struct ChunkCheckOptions {
  // Takes the bytes that were read, and may wait if `may_wait`. False ends the check.
  std::function<bool(int64_t bytes, bool may_wait)> pace;
  int64_t part_bytes = 8 << 20;  // for one iterator, which keeps the files that compactions remove
  // Then the check takes a newer view. The oplog must keep the changes of this time.
  std::chrono::milliseconds view_lasts{15'000};
};

// Returns what is on the disk minus the running digest; all zero if the chunk is sound. Blocks. Errors:
//   kNotFound    this shard no longer serves the whole range
//   kOutOfRange  the oplog lacks changes between two views; try again
//   kDataLoss    a file is damaged
//   kCancelled   by `pace`
absl::StatusOr<storage::ChunkDigest> CheckChunk(const Core& core, CopyId copy, const KeyRange& range,
                                                const ChunkCheckOptions& options);

}  // namespace terrane::shard
