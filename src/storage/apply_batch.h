// Collects everything that a run of log entries changes, and writes it in one atomic step, with the applied position.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "storage/read_view.h"

namespace terrane::storage {

// Reads look first in the batch and then on disk, so an entry sees what the entries before it have written. Otherwise
// digests and indexes would be wrong (trap T70). A store has one batch at a time, on the apply thread. It must not
// outlive the store. If a read fails, the disk has failed, and the process should end.
//
// While no thread changes the batch, several may read from it.
class ApplyBatch {
 public:
  virtual ~ApplyBatch() = default;

  virtual absl::StatusOr<std::optional<std::string>> GetDocument(CopyId copy, std::string_view shard_key,
                                                                 std::string_view id) = 0;
  virtual void PutDocument(CopyId copy, std::string_view shard_key, std::string_view id, std::string_view document) = 0;
  virtual void DeleteDocument(CopyId copy, std::string_view shard_key, std::string_view id) = 0;

  // Records are serialized RetryRecords. With `by_statement`, ReadView::FindRetry finds the record as well, which costs a
  // second key. A repeated write needs that only if it does not name its document. Delete removes both keys.
  virtual absl::StatusOr<std::optional<std::string>> GetRetry(CopyId copy, std::string_view shard_key,
                                                              std::string_view id, std::string_view session,
                                                              int64_t statement) = 0;
  virtual void PutRetry(CopyId copy, std::string_view shard_key, std::string_view id, std::string_view session,
                        int64_t statement, std::string_view record, bool by_statement) = 0;
  virtual void DeleteRetry(CopyId copy, std::string_view shard_key, std::string_view id, std::string_view session,
                           int64_t statement) = 0;

  virtual void PutIndexEntry(CopyId copy, uint32_t index, std::string_view values, std::string_view shard_key,
                             std::string_view id) = 0;
  virtual void DeleteIndexEntry(CopyId copy, uint32_t index, std::string_view values, std::string_view shard_key,
                                std::string_view id) = 0;

  // Removes all entries of an index.
  virtual void DeleteIndex(CopyId copy, uint32_t index) = 0;
  // The documents that have an entry with these values, as pairs of shard key and id.
  virtual absl::StatusOr<std::vector<std::pair<std::string, std::string>>> FindIndexed(CopyId copy, uint32_t index,
                                                                                       std::string_view values) = 0;

  // `entry` is a serialized OplogEntry. Entries with the same `subject` are large and similar, so the store may keep only
  // their differences. 0: none, as is required below kPatchesLevel.
  virtual void PutOplog(Position position, std::string_view entry, uint64_t subject) = 0;
  void PutOplog(Position position, std::string_view entry) { PutOplog(position, entry, 0); }

  // Names that begin with '_' belong to the store.
  virtual absl::StatusOr<std::optional<std::string>> GetState(std::string_view name) = 0;
  virtual void PutState(std::string_view name, std::string_view value) = 0;
  virtual void DeleteState(std::string_view name) = 0;

  // Records the segment files of Store::Ingest whose effect (digest and progress) this batch contains, with the
  // position of the commit. From then on the files are kept until they are forgotten, also after restarts
  // (Store::KeptSegmentFiles).
  virtual void MarkIngested(std::span<const std::string> names) = 0;

  // Size of the collected changes. Commit before it exceeds some tens of MB.
  virtual size_t SizeBytes() const = 0;

  // Writes all changes and the applied position in one step, in memory. After a crash, the first commits survive without
  // a gap. Afterwards the batch is empty and can be used again. `applied` must not be less than
  // the store's.
  virtual absl::Status Commit(Position applied) = 0;
};

}  // namespace terrane::storage
