// Lets the proxy of a node have its process found a new metadata service.
#pragma once

#include <functional>

#include "absl/status/status.h"

namespace terrane::v1 {
class RebuildMetadataRequest;
class RebuildMetadataResponse;
}  // namespace terrane::v1

namespace terrane::proxy {

// Blocks.
using RebuildHook = std::function<absl::Status(const v1::RebuildMetadataRequest&, v1::RebuildMetadataResponse*)>;

}  // namespace terrane::proxy
