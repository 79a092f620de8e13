// The errors of statements whose collection has got another shard key (docs/operations/resharding.md), or has lost its name
// (docs/internals/names.md).
#pragma once

#include "common/base/status.h"
#include "net/rpc/status.h"

namespace terrane::proxy {

// The statement must be planned again. The new collection has the retry records of what it has changed so far.
inline absl::Status CollectionReplaced() {
  return rpc::WithReason(Unavailable("the collection was sharded meanwhile; send the request again"),
                         v1::ErrorDetail::COLLECTION_REPLACED);
}

// The same, after a rename or a drop. No attempt of the request that ends with it has had an effect.
inline absl::Status NameIsOutdated() {
  return rpc::WithReason(
      Unavailable("the collection was renamed, dropped or changed meanwhile; send the request again"),
      v1::ErrorDetail::COLLECTION_REPLACED);
}

// The write must not be planned again, because it would then run a second time, in another collection.
inline absl::Status RenamedWithoutAnswer() {
  return rpc::WithReason(Unavailable("a shard has not answered, and the collection was renamed meanwhile"),
                         v1::ErrorDetail::OUTCOME_UNKNOWN);
}

inline bool IsCollectionReplaced(const absl::Status& status) {
  return absl::IsUnavailable(status) && rpc::ReasonOf(status) == v1::ErrorDetail::COLLECTION_REPLACED;
}

inline absl::Status FrozenCollectionIsGone() {
  return Aborted("the collection was resharded after this search began, and the old order is no longer kept; ",
                 "search again");
}

// The shards may have forgotten which documents the statement has changed.
inline absl::Status TooOldToBeginAgain() {
  return Aborted("the collection was resharded, and the statement began too long ago to continue; ",
                 "it may have changed a part of the documents");
}

}  // namespace terrane::proxy
