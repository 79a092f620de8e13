// Translates a requested change of members.
#pragma once

#include "absl/status/statusor.h"
#include "common/base/status.h"
#include "raft/replication/replicated_log.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::replication {

// kInvalidArgument: the change is missing, or only newer versions know it.
inline absl::StatusOr<MemberChange> ChangeOf(v1::ReplicaChange change) {
  switch (change) {
    case v1::ADD:
      return MemberChange::kAdd;
    case v1::ADD_PAIRED:
      return MemberChange::kAddPaired;
    case v1::ADD_NON_VOTER:
      return MemberChange::kAddNonVoter;
    case v1::PROMOTE:
      return MemberChange::kPromote;
    case v1::REMOVE:
      return MemberChange::kRemove;
    default:
      return InvalidArgument(
          "unknown kind of change; this version knows ADD, ADD_PAIRED, ADD_NON_VOTER, PROMOTE and REMOVE");
  }
}

}  // namespace terrane::replication
