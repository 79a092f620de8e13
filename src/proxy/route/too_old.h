// The error for a request that a shard of an earlier version does not know.
#pragma once

#include <string_view>

#include "absl/status/status.h"
#include "common/base/status.h"
#include "net/rpc/status.h"

namespace terrane::proxy {

// Explains UNIMPLEMENTED, which such a shard answers without a reason. Returns other results unchanged.
inline absl::Status NameTooOldShard(const absl::Status& status, std::string_view what) {
  if (!absl::IsUnimplemented(status) || rpc::DetailOf(status)) return status;
  return rpc::WithReason(
      absl::UnimplementedError(StrCat("a shard is too old for ", what, "; `terrane upgrade status` names its version")),
      v1::ErrorDetail::NOT_SUPPORTED);
}

}  // namespace terrane::proxy
