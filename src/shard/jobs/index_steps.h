// What the leader does next for the indexes of a copy. Has no thread: index_builder.h does these steps.
#pragma once

#include <cstddef>
#include <functional>

#include "absl/status/statusor.h"
#include "migration/ownership/ownership.h"
#include "shard/jobs/index_sort.h"
#include "shard/state/indexes.h"
#include "storage/store.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

struct IndexStepOptions {
  // How many documents or side records one entry of the log adds at most. Writes wait while the replica applies it.
  size_t range_documents = 512;
  size_t range_bytes = 256 << 10;
  IndexSortOptions sort;
};

// Whether all documents of the copy are there. The target of a move first copies them.
bool HasDocuments(const Ownership& ownership, CopyId copy);

// Count and bytes of the copy's documents.
storage::Digest SizeOfCopy(storage::Store& store, const Ownership& ownership, CopyId copy);
// Whether one entry of the log can index all documents of the copy.
bool IsTiny(storage::Store& store, const Ownership& ownership, CopyId copy, const IndexStepOptions& options);

// Whether the transactions that are prepared by now must end before the next step. They were checked without the index, so
// their documents must be in the store before it is complete.
bool WaitsForTransactions(const IndexesOfCopy& indexes);

// For one copy. It may be destroyed at any time.
class IndexSteps {
 public:
  using Worked = IndexSort::Worked;

  IndexSteps(storage::Store* store, CopyId copy, const IndexStepOptions& options)
      : store_(*store), copy_(copy), options_(options) {}

  // Works for a moment, and returns the next entry of the log if one is ready. `ownership` must not be older than
  // `indexes`, which are not settled. `may_sort`: all replicas can take files.
  absl::StatusOr<std::optional<terrane::v1::ShardEntry>> Next(const Ownership& ownership, const IndexesOfCopy& indexes,
                                                              bool may_sort, const Worked& worked);
  // Call it before a long pause.
  void Rest();
  bool HasSmallSort() const { return sort_ && sort_->IsSmall(); }
  // Gives up the files that are not in the log yet.
  void SortAgain() { sort_.reset(); }
  // Of the sort, from 0 to 1; nullopt: there is none.
  std::optional<double> Progress() const;

 private:
  absl::StatusOr<std::optional<terrane::v1::ShardEntry>> Sort(const Ownership& ownership, const IndexesOfCopy& indexes,
                                                              const Worked& worked);

  storage::Store& store_;
  const CopyId copy_;
  const IndexStepOptions options_;
  std::optional<IndexSort> sort_;
  int64_t documents_ = 0;
  int64_t scanned_in_vain_ = 0;
};

// Whether the copy must get these indexes by an entry of the log. `known` may be null.
bool MustSet(const IndexesOfCopy* known, const terrane::v1::SetIndexes& entry);
// Whether the entry holds only when the transactions have ended that the copy has prepared before it. They have passed the earlier
// name, gate or schema, and change their documents later.
bool MustOutlastPrepared(const IndexesOfCopy& known, const terrane::v1::SetIndexes& entry);

// How far the copy is, without the numbers of documents. `known` may be null: the copy has no indexes.
terrane::v1::IndexesStatus StatusOfIndexes(const IndexesOfCopy* known, const terrane::v1::SetIndexes& entry);

}  // namespace terrane::shard
