// Turns the failure of an index build into an error. Pure.
#pragma once

#include "absl/status/status.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::proxy {

// If documents are the cause, this is the error that their write would have got from the finished index: kAlreadyExists
// with DUPLICATE_KEY, or kInvalidArgument with NOT_INDEXABLE. Otherwise it is kFailedPrecondition.
absl::Status ErrorOfFailedIndex(const v1::Index& index);

}  // namespace terrane::proxy
