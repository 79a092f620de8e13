// The leader's work for indexes that are SORTING: reads the documents once, sorts their entries and writes files. Has no
// thread of its own, and works in slices.
//
// The scan needs no single snapshot. An entry that has not changed since the build began looks the same at every later
// moment, and each other entry has a side record. So a new leader sorts again, and continues after the last file.
//
// With helpers, several scans read the pieces of a large copy side by side. Then one thread merges their entries, while others
// write the files for the entries before, and prove the indexes before.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "common/runtime/executor.h"
#include "migration/ownership/ownership.h"
#include "shard/jobs/index_proof.h"
#include "shard/jobs/index_scan.h"
#include "shard/state/indexes.h"
#include "storage/store.h"

namespace terrane::shard {

struct IndexSortOptions {
  size_t memory = size_t{16} << 20;  // of each scan
  size_t slice_bytes = size_t{256} << 10;
  size_t slices_of_a_view = 128;                    // an old view keeps overwritten data on the disk
  size_t file_bytes = size_t{16} << 20;             // of entries, before compression
  Executor* helpers = nullptr;                      // null: the caller does all work
  size_t threads = 1;                               // with the caller
  uint64_t least_piece_bytes = uint64_t{32} << 20;  // of documents on disk, for each scan
  IndexProof::AwaitFiles await_files;
};

class IndexSort {
 public:
  // Is told of work, in bytes as if they were copied, on the thread that has done it. May wait. False ends the work with
  // kCancelled.
  using Worked = std::function<bool(size_t)>;

  // Takes those of the indexes that are SORTING. `store` must outlive this object.
  IndexSort(storage::Store* store, CopyId copy, const IndexesOfCopy& indexes, const IndexSortOptions& options);

  // Whether this sort works for the index as it is now.
  bool Has(const CopyIndex& index) const;
  // Returns the next step for the log, if one is ready; it comes again until it is applied. `ownership` must not be older than
  // `indexes`. After an error, sort again. REQUIRES: it has one of the indexes.
  absl::StatusOr<std::optional<terrane::v1::IndexBuildStep>> Advance(const Ownership& ownership,
                                                                     const IndexesOfCopy& indexes,
                                                                     const Worked& worked);
  // Gives up the views, before a long pause.
  void Rest();

  int64_t scanned() const { return scanned_; }
  // Whether the scan is over and has found so little that the rest is mostly waiting for syncs.
  bool IsSmall() const { return is_scanned_ && scanned_bytes_ <= options_.memory / 16; }
  // From 0 to 1, if the copy has so many documents.
  double Progress(int64_t documents) const;

 private:
  using Step = std::optional<terrane::v1::IndexBuildStep>;
  struct Target {
    CopyIndex index;
    IndexProof proof;
    const CopyIndex* now = nullptr;  // during Advance; null: its build has ended
    IndexScan::Findings findings = {};
    Step last_file = {};
  };
  struct ProofPiece {
    IndexProof* proof;
    size_t number;
  };
  // Successive entries of one index, for the files of one step.
  struct Merged {
    size_t target = 0;
    std::vector<std::string> files;  // each has records of the sorter, with their sizes before them
    terrane::v1::IndexPlace after;
    terrane::v1::IndexPlace last;
  };

  terrane::v1::IndexBuildStep StepFor(const Target& target, terrane::v1::IndexBuildStep::Kind kind) const;
  absl::Status CheckRoom(uint64_t bytes) const;
  // Returns the first error.
  absl::Status SideBySide(size_t count, absl::FunctionRef<absl::Status(size_t)> work) const;
  absl::Status BeginScans();
  absl::Status Scan(const Ownership& ownership, const Worked& worked);
  void CollectFindings();
  // The first step that is ready and not applied yet.
  absl::StatusOr<Step> OpenStep() const;
  // A round of work after the scan. REQUIRES: no step is open.
  absl::Status WriteFiles(const Ownership& ownership, const Worked& worked);
  // The open pieces of the proofs of the first `targets`. REQUIRES: all their entries are in the store.
  absl::StatusOr<std::vector<ProofPiece>> Unproved(const Ownership& ownership, size_t targets);
  // Takes the next entries of the current target. Those up to `merged->after` are in the index already.
  absl::Status Merge(const Ownership& ownership, const Worked& worked, Merged* merged);
  absl::StatusOr<storage::BuiltSegment> WriteFile(const Target& target, std::string_view records,
                                                  const Worked& worked) const;
  bool HasEntryOfCurrent() const { return !heap_.empty() && heap_.front()->entry().index == current_; }

  storage::Store& store_;
  const CopyId copy_;
  const IndexSortOptions options_;
  std::vector<Target> targets_;

  std::vector<std::unique_ptr<IndexScan>> scans_;  // empty before the first slice, and after the disk was full
  bool is_scanned_ = false;
  int64_t scanned_ = 0;  // documents
  size_t document_bytes_ = 0;
  size_t scanned_bytes_ = 0;  // of entries
  int64_t entries_ = 0;
  int64_t passed_ = 0;  // entries

  std::vector<storage::EntrySorter*> heap_;  // those with entries left; the one with the least is in front
  size_t current_ = 0;                       // the target whose entries come next, if any are left
  Merged merged_;                            // and not written yet
};

}  // namespace terrane::shard
