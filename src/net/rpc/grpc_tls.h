// gRPC's credentials from TLS files. New connections use renewed files. Internal to src/net/rpc.
#pragma once

#include <grpcpp/security/credentials.h>
#include <grpcpp/security/server_credentials.h>

#include <memory>

#include "absl/status/statusor.h"
#include "net/rpc/credentials.h"

namespace terrane::rpc {

// Both return the errors of ReadTls. The credentials of a server must outlive it.
absl::StatusOr<std::shared_ptr<grpc::ServerCredentials>> CredentialsOfServer(const TlsFiles& tls);
absl::StatusOr<std::shared_ptr<grpc::ChannelCredentials>> CredentialsOfChannel(const TlsFiles& tls);

}  // namespace terrane::rpc
