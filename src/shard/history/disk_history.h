// The old versions that do not fit into memory, and those that a former owner has sent, in a scratch table:
//
//   'v' . collection (4) . shard key . id . time (8)              length of the shard key (4) . document
//   'c' . collection (4) . index (4) . values . shard key . id    lengths of the values (4) and the shard key (4)
//   's'                                                           v1::SavedHistory, if the table is kept
//
// The second kind are candidates: entries that some old version has. Index 0 has each document, without values. The other
// indexes get their candidates only when a search needs them, because most old versions are never read.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "shard/history/old_version.h"
#include "shard/history/overlay.h"
#include "storage/scratch.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Thread-safe. Blocks on the disk, except where it says so. Own it with a shared_ptr.
class DiskHistory : public std::enable_shared_from_this<DiskHistory> {
 public:
  explicit DiskHistory(std::unique_ptr<storage::Scratch> scratch) : scratch_(std::move(scratch)) {}

  // Makes the table outlast the process, with this description.
  absl::Status Keep(const terrane::v1::SavedHistory& saved);
  void Release() { scratch_->Release(); }
  // Call it first for a table that an earlier process has kept.
  absl::StatusOr<terrane::v1::SavedHistory> Resume();

  absl::Status Add(std::span<const SharedVersion> versions);
  // No version has a later time. Does not block, like the next one.
  uint64_t latest() const { return latest_.load(); }
  void ForgetBefore(uint64_t time);

  // Null: there is no such change.
  absl::StatusOr<SharedVersion> FirstAfter(CollectionId collection, const DocumentPlace& place, uint64_t time) const;
  // Shows the documents of the collection at `time`, as far as they have been added by now. Its Index fails with
  // CHUNK_MOVING after a part of a long pass; the next call continues that.
  std::shared_ptr<Overlay> OverlayAt(CollectionId collection, uint64_t time);
  // Makes candidates before a search needs them, also for indexes that are still being built. False: call it again.
  absl::StatusOr<bool> ListAhead(const IndexesOfCopy& indexes);
  bool HasListed(const IndexesOfCopy& indexes);
  // Both set the changes and `resume`.
  absl::Status Export(const terrane::v1::ReadHistoryRequest& request, terrane::v1::ChunkHistory* page) const;
  absl::Status ExportToPeer(const terrane::v1::ReadHistoryRequest& request, terrane::v1::ChunkHistory* page) const;

 private:
  class Past;
  using IndexName = std::pair<CollectionId, uint32_t>;
  struct Listed {
    std::shared_ptr<const document::IndexKey> key;
    std::optional<std::string> missing_from;  // the versions from this record on may have no candidates yet
    uint32_t array_fields = 0;
    uint64_t unfit_until = 0;  // the time of the last version that the index cannot take
    uint64_t used = 0;         // latest_ at that time
  };
  using Records = std::vector<storage::ScratchRecord>;

  absl::StatusOr<Overlay::ArrayFields> Index(CollectionId collection, const IndexesOfCopy& indexes, uint64_t time);
  Listed& Use(CollectionId collection, const CopyIndex& index) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Takes one step for the indexes that are furthest behind. False: none was.
  absl::StatusOr<bool> ListSome(CollectionId collection) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void AddCandidates(const IndexName& name, const OldVersion& version, Listed* index, Records* records) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const std::unique_ptr<storage::Scratch> scratch_;
  std::atomic<uint64_t> latest_{0};
  std::atomic<uint64_t> first_kept_{0};
  Mutex mutex_;  // held while records are put
  std::map<IndexName, Listed> indexes_ ABSL_GUARDED_BY(mutex_);
};

// Returns the bytes that it has added.
size_t AddToPage(OldVersion version, terrane::v1::ChunkHistory* page);

}  // namespace terrane::shard
