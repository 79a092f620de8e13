// Reads and writes the shard's records in the column family `state`:
//
//   "ownership"                                  OwnershipState
//   "chunk/" slot (4, big endian)                OwnedChunk without its progress, from feature level 7 on. Before that,
//                                                "ownership" has all chunks
//   "slots/" copy (4, big endian)                the slots of that copy's chunks (4 each). Older programs do not keep it
//                                                up to date, so it is trusted only from feature level 12 on
//   "progress/" copy (4, big endian) range.min   ChunkProgress of the chunk of that copy that begins at range.min
//   "hybrid_time"                                greatest hybrid time of the applied entries (8, big endian)
//   "feature_level"                              to which the log was raised (8, big endian); missing: 1
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "migration/ownership/ownership.h"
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
// The same, but the chunks of other copies may be missing, so that their number does not matter.
absl::StatusOr<Ownership> LoadOwnership(const storage::ReadView& view, CopyId copy);

// Knows the records of chunks in the store, so that a change writes only those that differ.
class ChunkRecords {
 public:
  // kDataLoss: a record is damaged.
  static absl::StatusOr<ChunkRecords> Load(const storage::ReadView& view);
  // Adds the chunks that have changed to the batch. Returns the number of slots.
  uint32_t Save(const Ownership& ownership, storage::ApplyBatch* batch);
  // Adds the lists of slots that are missing or outdated.
  void SaveLists(storage::ApplyBatch* batch);

 private:
  void SaveCopy(const Ownership& ownership, CopyId copy, storage::ApplyBatch* batch);

  std::vector<std::string> slots_;  // the records; empty: the slot is free
  std::vector<uint32_t> free_;
  std::map<CopyId, std::set<uint32_t>> slots_of_;
  std::set<CopyId> unlisted_;  // their "slots/" records differ from slots_of_
  std::set<CopyId> loaded_;    // not yet compared with the ownership
  Ownership::Copies saved_;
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
