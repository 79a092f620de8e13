// The gRPC service Diagnostics. The proxy asks the processes itself, because the metadata service may have no majority.
#pragma once

#include <memory>

#include "absl/status/status.h"
#include "cluster/routing/route_table.h"
#include "common/runtime/known_endpoints.h"
#include "net/rpc/channel.h"
#include "proxy/server/forwarding.h"

namespace terrane::proxy {

// Thread-safe. All must outlive this object.
class Diagnostics {
 public:
  Diagnostics(const routing::RouteTable* routes, const KnownEndpoints* metadata, rpc::ChannelPool* pool)
      : routes_(*routes), metadata_(*metadata), pool_(*pool) {}

  static bool Takes(const google::protobuf::Message& request);
  // Blocks for a few seconds at most.
  absl::Status Run(const google::protobuf::Message& request, google::protobuf::Message* response) const;

 private:
  bool Knows(const std::string& endpoint) const;

  const routing::RouteTable& routes_;
  const KnownEndpoints& metadata_;
  rpc::ChannelPool& pool_;
};

std::unique_ptr<grpc::Service> MakeDiagnosticsService(const Forwarding& forwarding);

}  // namespace terrane::proxy
