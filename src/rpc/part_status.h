// Answers to inserts and bulks have an error for each part that has failed. Pure.
#pragma once

#include "rpc/status.h"

namespace terrane::rpc {

// `part` is a WriteError or a BulkResult.
template <typename Part>
absl::Status StatusOfPart(const Part& part) {
  return WithDetail(absl::Status(static_cast<absl::StatusCode>(part.code()), part.message()), part.detail());
}

}  // namespace terrane::rpc
