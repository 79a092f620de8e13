// The leader's work for indexes that are SORTING: reads the documents once, sorts their entries and writes files. Has no
// thread, and works in slices.
//
// The scan needs no single snapshot. An entry that has not changed since the build began looks the same at every later
// moment, and each other entry has a side record. So a new leader sorts again, and continues after the last file.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "migration/ownership/ownership.h"
#include "shard/state/indexes.h"
#include "storage/entry_sorter.h"
#include "storage/store.h"

namespace terrane::shard {

struct IndexSortOptions {
  size_t memory = size_t{16} << 20;
  size_t slice_bytes = size_t{256} << 10;
  size_t slices_of_a_view = 128;         // an old view keeps overwritten data on the disk
  size_t file_bytes = size_t{16} << 20;  // of entries, before compression
};

class IndexSort {
 public:
  struct Slice {
    std::optional<terrane::v1::IndexBuildStep> step;  // for the log; it comes again until it is applied
    size_t bytes = 0;                                 // copying so many would be as much work
  };

  // Takes those of the indexes that are SORTING. `store` must outlive this object.
  IndexSort(storage::Store* store, CopyId copy, const IndexesOfCopy& indexes, const IndexSortOptions& options);

  // Whether this sort works for the index as it is now.
  bool Has(const CopyIndex& index) const;
  // `ownership` must not be older than `indexes`. After an error, sort again. REQUIRES: it has one of the indexes.
  absl::StatusOr<Slice> Advance(const Ownership& ownership, const IndexesOfCopy& indexes);
  // Gives up the view, before a long pause.
  void Rest() { documents_.reset(); }

  int64_t scanned() const { return scanned_; }
  // Whether the scan is over and has found so little that the rest is mostly waiting for syncs.
  bool IsSmall() const { return is_scanned_ && scanned_bytes_ <= options_.memory / 16; }
  // From 0 to 1, if the copy has so many documents.
  double Progress(int64_t documents) const;

 private:
  struct Target {
    CopyIndex index;
    const CopyIndex* now = nullptr;  // during Advance; null: its build has ended
    uint32_t array_fields = 0;
    document::ValueTypes types = 0;
    std::string problem;
    std::optional<terrane::v1::IndexBuildStep> last_file;
  };

  terrane::v1::IndexBuildStep StepFor(const Target& target, terrane::v1::IndexBuildStep::Kind kind) const;
  absl::Status CheckRoom(uint64_t bytes) const;
  absl::Status Scan(const Ownership& ownership, Slice* slice);
  absl::Status AddDocument(const DocumentPlace& place, std::string_view document, Slice* slice);
  absl::Status WriteFiles(Slice* slice);
  absl::Status WriteEntry(const Target& target, const EntryPlace& place);
  bool HasEntryOfCurrent() const { return sorter_->Valid() && sorter_->entry().index == current_; }

  storage::Store& store_;
  const CopyId copy_;
  const IndexSortOptions options_;
  std::vector<Target> targets_;
  std::optional<storage::EntrySorter> sorter_;  // unset: the disk was full

  std::unique_ptr<storage::DocumentCursor> documents_;
  std::optional<std::pair<std::string, std::string>> next_document_;
  size_t slices_ = 0;
  bool is_scanned_ = false;
  int64_t scanned_ = 0;       // documents
  size_t scanned_bytes_ = 0;  // of entries
  int64_t entries_ = 0;
  int64_t passed_ = 0;  // entries

  size_t current_ = 0;  // the target whose entries come next
  std::unique_ptr<storage::SegmentWriter> file_;
  terrane::v1::IndexBuildStep file_step_;
  size_t file_bytes_ = 0;
  EntryPlace last_;  // of the file; points into the next one
  std::string last_bytes_;
};

}  // namespace terrane::shard
