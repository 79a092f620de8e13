// Closes collections to writes, and opens them.
#pragma once

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::metadata {

class IndexBackend;
class Node;

// Blocks until all shards of the collection have the gate. Works on the leader; cluster.proto has the errors.
absl::StatusOr<v1::SetWriteGateResponse> SetWriteGate(Node& node, const IndexBackend& backend,
                                                      const v1::SetWriteGateRequest& request, MonotonicTime deadline);

// kInvalidArgument: it is too great for a gate. `field` is for the message.
absl::Status CheckGateNumber(uint64_t number, std::string_view field);

// Refuses to drop, rename or replace a collection that is closed to `writer`, which may be 0. A request that has taken
// effect may be repeated.
absl::Status CheckNotClosed(const Node& node, const std::string& name, uint64_t writer, const std::string& request_id);

}  // namespace terrane::metadata
