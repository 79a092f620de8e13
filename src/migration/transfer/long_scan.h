// Computes the digest of a range as it is on disk, however long reading it takes.
//
// A view keeps the space of overwritten data, and deleted documents slow down other reads while it exists. So a scan
// that may take hours must not use a single one. This scan goes through its range in key order and changes to a later
// view now and then. What it has read before is carried to the later view: the oplog names the records that have
// changed in between. For each of them, the digest loses the value of the old view and gains that of the new one, both
// read from the disk. So total() is always the digest of everything before reached(), as of one position: that of the
// current view. It can be compared with the running digest of that position.
//
// Damage that strikes a record after it was read is not noticed. A scan of a single view misses it as well.
//
// Memory: the hashes of at most kRecordsAtOnce changed records.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "storage/digest.h"
#include "storage/read_view.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// Not thread-safe.
class LongScan {
 public:
  using View = std::shared_ptr<const storage::ReadView>;
  // Asked now and then during long work. An error ends the work.
  using Wanted = std::function<absl::Status()>;

  // If more records have changed between two views, the oplog is read several times.
  static constexpr size_t kRecordsAtOnce = 1 << 18;

  // `range` must not be empty.
  LongScan(CopyId copy, KeyRange range, size_t records_at_once = kRecordsAtOnce)
      : copy_(copy), range_(std::move(range)), records_at_once_(records_at_once), reached_(range_.min) {}

  // Continues with a view that was taken later from the same store. Blocks on the disk. kOutOfRange: the oplog no
  // longer has all changes since the last view, so the scan must begin again. After an error nothing has changed.
  absl::Status Continue(View view, const Wanted& wanted);
  // Takes the digest of the next part, which the caller has read from view(). The part begins at reached().
  void Add(const KeyRange& part, const storage::ChunkDigest& digest);

  const View& view() const { return view_; }                             // null before the first Continue
  bool done() const { return reached_ == range_.max; }                   // the whole range has been read
  KeyRange rest() const { return {reached_.value_or(""), range_.max}; }  // what is still to be read, unless done()
  const storage::ChunkDigest& total() const { return total_; }

 private:
  // How what was read before has changed from view_ to `later`.
  absl::StatusOr<storage::ChunkDigest> Changes(const storage::ReadView& later, const Wanted& wanted) const;
  // Calls `visit` for each change of the oplog between the two views that concerns what was read before.
  absl::Status VisitChanges(const storage::ReadView& later, const Wanted& wanted,
                            const std::function<absl::Status(const terrane::v1::Change&)>& visit) const;

  const CopyId copy_;
  const KeyRange range_;
  const size_t records_at_once_;
  View view_;
  std::optional<std::string> reached_;  // everything before this key was read; nullopt: +infinity
  storage::ChunkDigest total_;
};

}  // namespace terrane::shard
