// Asks a process for its health (grpc.health.v1.Health).
#pragma once

#include <chrono>
#include <string>

#include "absl/status/status.h"
#include "net/rpc/credentials.h"

namespace terrane::local_cluster {

// OK if the process at `endpoint` answers SERVING within the limit. Blocks. kUnavailable: no process listens there, or
// it answers NOT_SERVING. kDeadlineExceeded: it does not answer, for instance because it is paused.
absl::Status CheckHealth(const std::string& endpoint, std::chrono::milliseconds limit, const rpc::TlsFiles& tls = {});

}  // namespace terrane::local_cluster
