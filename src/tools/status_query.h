// Gets the status of a cluster, also if its metadata service has no majority.
#pragma once

#include <chrono>

#include "absl/status/statusor.h"
#include "client/client.h"

namespace terrane::tools {

// Waits for the metadata service while it has a majority, at most for `limit`. Otherwise returns the proxy's partial view
// within 3 s.
absl::StatusOr<v1::StatusResponse> AskForStatus(client::Client& client, std::chrono::milliseconds limit);

}  // namespace terrane::tools
