#include "tools/local_cluster/health.h"

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>

#include <string_view>

#include "common/base/status.h"
#include "net/rpc/channel.h"
#include "net/rpc/status.h"

namespace terrane::local_cluster {
namespace {

// HealthCheckResponse{status = SERVING} as bytes. Debian has no generated stub for this service, and two bytes need
// none. The request for the whole process is an empty message.
constexpr std::string_view kServing("\x08\x01", 2);

}  // namespace

absl::Status CheckHealth(const std::string& endpoint, std::chrono::milliseconds limit, const rpc::TlsFiles& tls) {
  rpc::ChannelOptions options;
  options.tls = tls;
  options.own_connection = true;  // a shared connection may be pausing before its next attempt
  grpc::GenericStub stub(rpc::MakeChannel(endpoint, options));
  grpc::ClientContext context;
  context.set_deadline(std::chrono::system_clock::now() + limit);
  grpc::CompletionQueue queue;
  grpc::ByteBuffer request, response;
  const grpc::Slice empty;
  request = grpc::ByteBuffer(&empty, 1);
  auto call = stub.PrepareUnaryCall(&context, "/grpc.health.v1.Health/Check", request, &queue);
  call->StartCall();
  grpc::Status status;
  call->Finish(&response, &status, &queue);
  void* tag = nullptr;
  bool ok = false;
  queue.Next(&tag, &ok);
  queue.Shutdown();
  while (queue.Next(&tag, &ok)) {
  }
  if (!status.ok()) return rpc::FromGrpc(status);
  grpc::Slice bytes;
  if (!response.DumpToSingleSlice(&bytes).ok() ||
      std::string_view(reinterpret_cast<const char*>(bytes.begin()), bytes.size()) != kServing) {
    return Unavailable(endpoint, " answers that it is not serving");
  }
  return absl::OkStatus();
}

}  // namespace terrane::local_cluster
