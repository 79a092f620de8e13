// Proves that the files of a build have given the store the entries that the documents call for.
//
// The scan sums the hashes of the entries that it computes. After the last file, the proof reads the index from the store, and
// compares the sums. Several threads may each read a piece. No write touches these keys while the index is SORTING.
//
// Files of an earlier sort have other sums, because documents have changed since. So the proof compares their entries one by one
// with those of the present sort. A difference needs a side record, or a chunk that has left the copy.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "migration/ownership/ownership.h"
#include "shard/state/indexes.h"
#include "storage/digest.h"
#include "storage/store.h"

namespace terrane::shard {

void AddToSum(const EntryPlace& entry, storage::Digest* sum);

// Only Sum is thread-safe, for different pieces. Blocks on the disk. After an error it is of no use.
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

  // A piece may end with this entry of an own file. Call it at even distances, in the order of the entries.
  void AllowCut(const EntryPlace& last) { cuts_.push_back(SavePlace(last)); }
  // After the last file and the comparison: the pieces that are not summed yet. The first call makes at most `most` pieces.
  std::vector<size_t> OpenPieces(size_t most);
  // Reads about so many bytes more of the piece, and returns how many it has read.
  absl::StatusOr<size_t> Sum(size_t number, size_t bytes);
  bool HasSummed(size_t number) const { return pieces_[number].is_summed; }
  bool HasSummed() const;
  // If that differs from the sum of the scan, only a new sort can tell whether an entry is wrong.
  storage::Digest Total() const;

  // Gives up the view.
  void Rest();
  // Not empty: the index must not serve.
  const std::string& Problem() const;

 private:
  struct Piece {
    std::optional<terrane::v1::IndexPlace> passed;  // its next cursor begins after it
    std::optional<terrane::v1::IndexPlace> last;    // nullopt: it reaches the end of the index
    storage::Digest sum = {};
    bool has_awaited = false;
    bool is_summed = false;
    std::string problem = {};
  };

  void AwaitFilesOnce(bool* has_awaited, std::string* problem) const;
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
  bool has_awaited_ = false;                       // the files that the comparison reads
  bool has_compared_ = false;
  storage::Digest compared_;  // the sum of those sorted entries
  std::string problem_;

  std::vector<terrane::v1::IndexPlace> cuts_;
  std::vector<Piece> pieces_;  // they cover all entries after the compared ones
};

}  // namespace terrane::shard
