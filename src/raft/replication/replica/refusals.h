// The errors with which a replica refuses a request.
#pragma once

#include <string_view>

#include "absl/status/status.h"
#include "common/base/status.h"
#include "raft/core.h"

namespace terrane::replication {

inline absl::Status LogStopped() {
  return Unavailable("the log of this replica has stopped");
}

// Says why the core has refused a proposal or a read.
inline std::string_view ExplainRefusal(raft::Refusal refusal) {
  switch (refusal) {
    case raft::Refusal::kNotLeader:
      return "this replica does not lead";
    case raft::Refusal::kOtherTerm:
      return "the term has changed since the request was prepared";
    case raft::Refusal::kNotReady:
      return "this replica has just been elected and is not ready yet";
    case raft::Refusal::kTransferring:
      return "the leadership is being transferred";
    default:
      return raft::ToString(refusal);
  }
}

}  // namespace terrane::replication
