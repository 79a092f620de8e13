// Refuses a request from before a rename of its collection (docs/internals/names.md). Pure.
//
// The name revision travels with the indexes of a copy. So the target of a move has it before the commit.
#pragma once

#include <cstdint>

#include "absl/status/status.h"
#include "common/base/status.h"
#include "net/rpc/status.h"
#include "shard/state/indexes.h"

namespace terrane::shard {

// `copy` may be null.
inline uint64_t NameRevisionOf(const IndexesOfCopy* copy) {
  return copy != nullptr ? copy->name_revision : 0;
}

// `known` is the name revision of the copy, and `named` that of a request or an entry.
inline absl::Status CheckNameFence(uint64_t known, uint64_t named) {
  if (named >= known) return absl::OkStatus();
  return rpc::WithReason(Unavailable("the collection was renamed or changed, and the proxy has not heard of that"),
                         terrane::v1::ErrorDetail::STALE_NAME);
}

}  // namespace terrane::shard
