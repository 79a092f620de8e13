// Reads and writes the shard's records in the column family `state`:
//
//   "ownership"                                  OwnershipState
//   "chunk/" slot (4, big endian)                OwnedChunk without its progress, from feature level 7 on. Before that,
//                                                "ownership" has all chunks
//   "progress/" copy (4, big endian) range.min   ChunkProgress of the chunk of that copy that begins at range.min
//   "hybrid_time"                                greatest hybrid time of the applied entries (8, big endian)
//   "feature_level"                              to which the log was raised (8, big endian); missing: 1
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/ids.h"
#include "ownership/ownership.h"
#include "storage/apply_batch.h"
#include "storage/read_view.h"

namespace terrane::shard {

inline constexpr std::string_view kOwnershipRecord = "ownership";
inline constexpr std::string_view kHybridTimeRecord = "hybrid_time";
inline constexpr std::string_view kFeatureLevelRecord = "feature_level";
std::string ProgressRecord(CopyId copy, std::string_view min);

// Reads the ownership, with digests, as of the view's applied position. Reads two small records from disk for each
// chunk. kDataLoss: a record is damaged.
absl::StatusOr<Ownership> LoadOwnership(const storage::ReadView& view);

// Knows the records of chunks in the store, so that a change writes only those that differ.
class ChunkRecords {
 public:
  // kDataLoss: a record is damaged.
  static absl::StatusOr<ChunkRecords> Load(const storage::ReadView& view);
  // Takes the chunks out of `state`, and adds those that have changed to the batch.
  void Save(terrane::v1::OwnershipState* state, storage::ApplyBatch* batch);

 private:
  std::vector<std::string> slots_;  // the records; empty: the slot is free
};

// Adds the changes since the last call to the batch. Returns true if requests or imports must see them: something other
// than digests has changed. Without `records`, all chunks are in one record, which older programs can read.
bool SaveOwnership(Ownership* ownership, storage::ApplyBatch* batch, ChunkRecords* records = nullptr);

// Returns 0 if no entry was applied yet, or only by an old program that did not store the time. kDataLoss: the record
// is damaged.
absl::StatusOr<uint64_t> LoadHybridTime(const storage::ReadView& view);
void SaveHybridTime(uint64_t time, storage::ApplyBatch* batch);

// kDataLoss: the record is damaged.
absl::StatusOr<uint32_t> LoadFeatureLevel(const storage::ReadView& view);
void SaveFeatureLevel(uint32_t level, storage::ApplyBatch* batch);

}  // namespace terrane::shard
