// An application that includes each installed header by the name that it had in 0.2, and uses gRPC's own stubs beside the
// client. Prints the number of shards as each of the two sees it.
#include <grpcpp/grpcpp.h>

#include <iostream>
#include <memory>

#include "client/client.h"
#include "client/transaction.h"
#include "common/key_range.h"
#include "common/status.h"
#include "common/strings.h"
#include "common/units.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "document/filter.h"
#include "document/object_id.h"
#include "document/projection.h"
#include "document/shard_key.h"
#include "document/update.h"
#include "document/value.h"
#include "rpc/status.h"
#include "terrane/v1/access.grpc.pb.h"
#include "terrane/v1/changes.grpc.pb.h"
#include "terrane/v1/cluster.grpc.pb.h"
#include "terrane/v1/documents.grpc.pb.h"
#include "terrane/v1/nodes.grpc.pb.h"
#include "terrane/v1/placement.grpc.pb.h"
#include "terrane/v1/transactions.grpc.pb.h"

namespace {

namespace v1 = terrane::v1;

absl::Status PrintShards(const char* proxy) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, terrane::client::Client::Connect({.proxies = {proxy}}));
  TERRANE_ASSIGN_OR_RETURN(const v1::ListShardsResponse of_client, client->ListShards());

  // Only gRPC's own stubs have this interface.
  const std::unique_ptr<v1::Cluster::StubInterface> stub =
      v1::Cluster::NewStub(grpc::CreateChannel(proxy, grpc::InsecureChannelCredentials()));
  grpc::ClientContext context;
  context.set_wait_for_ready(true);
  v1::ListShardsResponse of_stub;
  TERRANE_RETURN_IF_ERROR(terrane::rpc::FromGrpc(stub->ListShards(&context, {}, &of_stub)));
  std::cout << of_client.shards_size() << " " << of_stub.shards_size() << "\n";
  return absl::OkStatus();
}

}  // namespace

int main(int count, char** arguments) {
  const absl::Status status =
      count == 2 ? PrintShards(arguments[1]) : terrane::InvalidArgument("usage: with_stubs PROXY");
  if (!status.ok()) std::cerr << status << "\n";
  return status.ok() ? 0 : 1;
}
