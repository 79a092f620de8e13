// Finds out why a server cannot be reached. gRPC only reports that a connection failed.
#pragma once

#include <chrono>
#include <string>

#include "absl/status/status.h"
#include "net/rpc/credentials.h"

namespace terrane::rpc {

// Connects to `endpoint` once more and returns what is wrong there. Blocks for up to `limit`, and while the name is
// resolved. The caller adds the server's name to the message.
//   OK                   a gRPC server answers over the expected kind of connection; the cause has gone or is another
//   kUnavailable         waiting may help: no server listens there, or it does not answer
//   kFailedPrecondition  waiting does not help: the name does not resolve, only one side uses TLS, or a certificate is
//                        missing, has expired or is for another name
absl::Status Diagnose(const std::string& endpoint, const TlsFiles& tls, std::chrono::milliseconds limit);

}  // namespace terrane::rpc
