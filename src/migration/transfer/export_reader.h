// Reads what the source of a move sends to the target: segments, oplog entries and hashes. The functions read one
// ReadView, block on the disk, and keep no state.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "absl/status/status.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "migration/ownership/ownership.h"
#include "storage/read_view.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Work for moves is paced in steps of this size, so that no request waits long for its CPU.
inline constexpr int64_t kScanStepBytes = 128 << 10;

// Goes through the documents and retry records of a range together, in the order of their shard keys. For the same
// shard key the documents come first.
class RecordCursor {
 public:
  RecordCursor(const storage::ReadView& view, CopyId copy, const KeyRange& range);

  bool Valid() const { return documents_->Valid() || retries_->Valid(); }
  absl::Status status() const;
  void Next();

  bool is_document() const { return is_document_; }
  std::string_view shard_key() const { return is_document_ ? documents_->shard_key() : retries_->shard_key(); }
  std::string_view id() const { return is_document_ ? documents_->id() : retries_->id(); }
  // The document as BSON, or the serialized RetryRecord.
  std::string_view value() const { return is_document_ ? documents_->document() : retries_->record(); }

 private:
  void Choose();

  std::unique_ptr<storage::DocumentCursor> documents_;
  std::unique_ptr<storage::RetryCursor> retries_;
  bool is_document_ = false;
};

// Whether this shard may export the range. STALE_ATTEMPT: the attempt has ended. kFailedPrecondition: the copy does not
// contain the whole range, or is still being imported.
absl::Status CheckExport(const Ownership& ownership, const terrane::v1::MoveRef& move, CopyId copy,
                         const KeyRange& range);

// Sends the records of `range` in order, in messages of about `message_bytes`, until about `max_bytes` are sent (0: no
// limit). A segment never ends between documents of the same shard key, so it may become longer (trap T18: such a key
// must not end the copy early). The last message sets `last` and `covered`. `emit` returns false to stop (kCancelled).
absl::Status ExportSegment(const storage::ReadView& view, CopyId copy, const KeyRange& range, int64_t max_bytes,
                           int64_t message_bytes, const std::function<bool(terrane::v1::SegmentBatch)>& emit,
                           bool packed = false);

// Appends the oplog entries after out->up_to() that belong to copy and range, and advances out->up_to(). Changes that
// this move itself wrote are left out. Stops at the first of these:
//   request.up_to(), if it is not 0
//   about request.max_bytes() of entries, but at least one
//   the fence of this move
//   about `scan_bytes` read, including entries of other chunks
//   `enough` returns true
// kOutOfRange with OPLOG_TRIMMED: the oplog no longer has the first of these entries.
absl::Status ExportOplog(const storage::ReadView& view, const terrane::v1::ReadOplogRequest& request,
                         int64_t scan_bytes, const std::function<bool()>& enough, terrane::v1::OplogBatch* out);

// Hashes the data on disk in sub-ranges of about `range_bytes`, which together fill `range`. Returns the total. A
// sub-range never ends between documents of the same shard key, so it may become longer. `emit` takes each sub-range,
// and `continues` is called after each kScanStepBytes. Both return false to stop (kCancelled).
absl::StatusOr<storage::ChunkDigest> HashSubRanges(
    const storage::ReadView& view, CopyId copy, const KeyRange& range, int64_t range_bytes,
    const std::function<bool(const KeyRange&, const storage::ChunkDigest&)>& emit,
    const std::function<bool()>& continues = nullptr);

}  // namespace terrane::shard
