// Creates collections and views with options, and changes options.
#pragma once

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::metadata {

class CollectionBackend;
class Node;

// Blocks until shards and proxies know the options. Works on the leader; cluster.proto has the errors.
absl::StatusOr<v1::ConfigureCollectionResponse> ConfigureCollection(Node& node, CollectionBackend& backend,
                                                                    const v1::ConfigureCollectionRequest& request,
                                                                    MonotonicTime deadline);

}  // namespace terrane::metadata
