// Brings the documents of a restore into one chunk of this shard, which must lead.
//
// They come as segments, like those of a move. Where that is not possible or not worth it, they pass through the log as writes.
// Documents that exist stay as they are, so a later attempt continues where an earlier one has ended.
#pragma once

#include <functional>
#include <memory>
#include <span>

#include "common/base/packed_records.h"
#include "shard/backup/job_files.h"
#include "shard/core.h"

namespace terrane::shard {

// See SegmentFiles::HoldOnMajority.
using HoldRestoredFiles =
    std::function<absl::Status(CopyId, std::span<const storage::SegmentFile>, const std::function<bool()>& cancelled)>;

// Use it on one thread; calls block. kAborted: the chunk has moved, split or changed meanwhile.
class ChunkFiller {
 public:
  // All must outlive this object.
  ChunkFiller(const Core* core, const HoldRestoredFiles* hold, const JobFiles* files, const terrane::v1::Chunk* chunk)
      : core_(*core), hold_(*hold), files_(*files), chunk_(*chunk), copy_(chunk->copy_id()) {}

  // Both as in v1::LoadChunksRequest.
  absl::Status Begin(bool as_writes, uint64_t writer);
  // In the order of shard key and id.
  absl::Status Add(const PackedRecord& document);
  // In the place of Add, in any order: replaces the document, or deletes it if the value is empty. Needs `as_writes`.
  absl::Status Overwrite(const PackedRecord& document);
  absl::Status Finish();

 private:
  // Whether the chunk has had it before. Counts the documents that it passes.
  absl::StatusOr<bool> Exists(const PackedRecord& document);
  absl::Status CheckGate() const;
  // Returns whether the entry is full.
  bool AddWrite(const PackedRecord& document);
  absl::Status BeginSegment();
  absl::Status ProposeSegment();
  absl::Status ProposeWrites();
  absl::Status Propose(terrane::v1::ShardEntry entry) const;

  const Core& core_;
  const HoldRestoredFiles& hold_;
  const JobFiles& files_;
  const terrane::v1::Chunk& chunk_;
  const CopyId copy_;
  Term term_;
  uint64_t writer_ = 0;
  bool may_use_segments_ = false;
  bool is_capped_ = false;
  std::unique_ptr<storage::DocumentCursor> existing_;
  storage::ChunkDigest digest_;  // of the documents that were passed or added
  terrane::v1::WriteEntry writes_;
  size_t write_bytes_ = 0;
  std::unique_ptr<storage::SegmentWriter> segment_;
};

}  // namespace terrane::shard
