// Proves that the files of a build have given the store the entries that the documents call for.
//
// The scan sums the hashes of the entries that it computes. After the last file, the proof reads the index from the store, and
// compares the sums. No write touches these keys while the index is SORTING.
//
// Files of an earlier sort have other sums, because documents have changed since. So the proof compares their entries one by one
// with those of the present sort. A difference needs a side record, or a chunk that has left the copy.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "migration/ownership/ownership.h"
#include "shard/state/indexes.h"
#include "storage/digest.h"
#include "storage/store.h"

namespace terrane::shard {

void AddToSum(const EntryPlace& entry, storage::Digest* sum);

// Not thread-safe. Blocks on the disk. After an error it is of no use.
class IndexProof {
 public:
  // Returns when the store has all files whose steps are applied.
  using AwaitFiles = std::function<absl::Status(CopyId)>;

  // `store` must outlive this object. Without `await_files`, applying a step adds its files.
  IndexProof(storage::Store* store, CopyId copy, const CopyIndex& index, AwaitFiles await_files);

  // For each entry of the sort that lies within the earlier files, in their order.
  absl::Status Compare(const Ownership& ownership, const EntryPlace& sorted);
  // The earlier files end with `last`. Call it before the first own file.
  absl::Status EndComparison(const Ownership& ownership, const EntryPlace& last);
  bool has_compared() const { return has_compared_; }

  // After the last file: reads about so many bytes more, and returns how many it has read.
  absl::StatusOr<size_t> Sum(size_t bytes);
  bool has_summed() const { return has_summed_; }
  int64_t summed_entries() const { return sum_.count; }
  // `scanned` is the sum of the scan. False: only a new sort can tell whether an entry is wrong.
  bool Fits(const storage::Digest& scanned) const { return sum_ == scanned; }

  // Gives up the view.
  void Rest();
  // Not empty: the index must not serve.
  const std::string& problem() const { return problem_; }

 private:
  absl::Status Open();
  void Pass(const EntryPlace& place);
  absl::Status PassStoredBefore(const Ownership& ownership, const EntryPlace& place);
  absl::Status Excuse(const Ownership& ownership, const EntryPlace& entry, std::string_view fault);

  storage::Store* store_;
  CopyId copy_;
  uint32_t prefix_;
  uint32_t changed_prefix_;
  AwaitFiles await_files_;

  std::shared_ptr<const storage::ReadView> view_;
  std::unique_ptr<storage::IndexCursor> stored_;
  std::optional<terrane::v1::IndexPlace> passed_;  // a new cursor begins after it
  bool has_awaited_ = false;                       // the files that the comparison or the sum reads
  bool has_compared_ = false;
  bool has_summed_ = false;
  storage::Digest sum_;  // of the sorted entries that were compared, and the stored ones after them
  std::string problem_;
};

}  // namespace terrane::shard
