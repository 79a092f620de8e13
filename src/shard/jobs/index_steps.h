// What the leader does next for the indexes of a copy. Has no thread: index_builder.h does these steps.
#pragma once

#include <cstddef>
#include <functional>

#include "absl/status/statusor.h"
#include "ownership/ownership.h"
#include "shard/state/indexes.h"
#include "storage/store.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

struct IndexStepOptions {
  // How many documents one entry of the log adds at most. Writes wait for as long as the replica applies it.
  size_t range_documents = 512;
  size_t range_bytes = 256 << 10;
};

// Whether all documents of the copy are there. The target of a move first copies them.
bool HasDocuments(const Ownership& ownership, CopyId copy);

// The next entry of the log for a copy whose indexes are not settled. kCancelled: `stopping` returned true meanwhile.
absl::StatusOr<terrane::v1::ShardEntry> NextIndexStep(storage::Store& store, const Ownership& ownership, CopyId copy,
                                                      const IndexesOfCopy& indexes, const IndexStepOptions& options,
                                                      const std::function<bool()>& stopping);

// Whether the copy must get these indexes by an entry of the log. `known` may be null.
bool MustSet(const IndexesOfCopy* known, const terrane::v1::SetIndexes& entry);

// How far the copy is, without the numbers of documents. `known` may be null: the copy has no indexes.
terrane::v1::IndexesStatus StatusOfIndexes(const IndexesOfCopy* known, const terrane::v1::SetIndexes& entry);

}  // namespace terrane::shard
