// Lists collections with their sizes. Blocks, so call it on a worker.
#pragma once

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::metadata {

class Node;

absl::StatusOr<v1::ListCollectionsResponse> ListCollections(Node& node, const v1::ListCollectionsRequest& request,
                                                            MonotonicTime deadline);

}  // namespace terrane::metadata
