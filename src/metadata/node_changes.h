// Adds and removes nodes of the metadata service.
#pragma once

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::metadata {

class Node;

// Call it on the leader. Blocks until the change is committed. A repeated request gets the first answer. Errors:
// NOT_LEADER; kInvalidArgument, the request is wrong; kNotFound with NO_SUCH_REPLICA; kFailedPrecondition with
// REPLICA_CONFLICT, whose message says why; kUnavailable with OUTCOME_UNKNOWN.
absl::StatusOr<v1::ChangeMetadataNodeResponse> ChangeMetadataNode(Node& node,
                                                                  const v1::ChangeMetadataNodeRequest& request,
                                                                  MonotonicTime deadline);

}  // namespace terrane::metadata
