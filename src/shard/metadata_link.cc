#include "shard/metadata_link.h"

#include <atomic>
#include <utility>

#include "net/rpc/address_map.h"
#include "net/rpc/leader_client.h"
#include "terrane/v1/metadata.stubs.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

class GrpcMetadataLink final : public MetadataLink {
 public:
  GrpcMetadataLink(std::vector<std::string> endpoints, const rpc::ChannelOptions& options, std::function<Known()> known)
      : pool_(options), client_(&pool_, endpoints), known_(std::move(known)) {
    rpc::PrepareAddresses(std::move(endpoints));
  }

  absl::StatusOr<v1::GetMigrationResponse> GetMigration(MigrationId id, std::chrono::milliseconds timeout) override {
    v1::GetMigrationRequest request;
    request.set_id(id.value());
    return Call<v1::GetMigrationResponse>(request, &v1::Metadata::Stub::GetMigration, timeout);
  }
  absl::StatusOr<v1::RegisterShardResponse> Register(const v1::RegisterShardRequest& request,
                                                     std::chrono::milliseconds timeout) override {
    return Call<v1::RegisterShardResponse>(request, &v1::Metadata::Stub::RegisterShard, timeout);
  }
  absl::StatusOr<v1::ShardHeartbeatResponse> Heartbeat(const v1::ShardHeartbeatRequest& request,
                                                       std::chrono::milliseconds timeout) override {
    return Call<v1::ShardHeartbeatResponse>(request, &v1::Metadata::Stub::ShardHeartbeat, timeout);
  }
  absl::StatusOr<v1::FindShardResponse> FindShard(const v1::FindShardRequest& request,
                                                  std::chrono::milliseconds timeout) override {
    return Call<v1::FindShardResponse>(request, &v1::Metadata::Stub::FindShard, timeout);
  }
  void SetEndpoints(std::vector<std::string> endpoints) override {
    rpc::PrepareAddresses(endpoints);
    client_.tracker().SetEndpoints(std::move(endpoints));
  }
  void Cancel() override {
    cancelled_ = true;
    client_.Cancel();
  }

 private:
  template <typename Response, typename Request>
  absl::StatusOr<Response> Call(Request request,
                                grpc::Status (v1::Metadata::Stub::*method)(grpc::ClientContext*, const Request&,
                                                                           Response*),
                                std::chrono::milliseconds timeout) {
    const Known known = known_ ? known_() : Known();
    request.set_epoch(known.epoch);
    if constexpr (requires { request.set_copy_revision(0); }) request.set_copy_revision(known.copy_revision);
    Response response;
    absl::Status status =
        client_.Call(Clock::System()->Now() + timeout,
                     [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
                       response.Clear();
                       return (v1::Metadata::NewStub(channel).get()->*method)(context, request, &response);
                     });
    if (!status.ok() && cancelled_) return absl::CancelledError("this replica is stopping");
    if (!status.ok()) return status;
    return response;
  }

  rpc::ChannelPool pool_;
  rpc::LeaderClient client_;
  const std::function<Known()> known_;
  std::atomic<bool> cancelled_ = false;
};

}  // namespace

std::unique_ptr<MetadataLink> MetadataLink::Connect(std::vector<std::string> endpoints,
                                                    const rpc::ChannelOptions& options, std::function<Known()> known) {
  return std::make_unique<GrpcMetadataLink>(std::move(endpoints), options, std::move(known));
}

}  // namespace terrane::shard
