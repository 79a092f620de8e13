#include "shard/transaction/other_shards.h"

#include "common/base/status.h"
#include "net/rpc/leader_client.h"
#include "terrane/v1/shard.stubs.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

constexpr std::chrono::milliseconds kTimeForOtherShard(500);
constexpr std::chrono::milliseconds kTimeForHistory(3000);  // the other shard first writes its history to its disk

}  // namespace

OtherShards::OtherShards(MetadataLink* metadata, rpc::ChannelPool* pool) : metadata_(*metadata), pool_(pool) {}

OtherShards::~OtherShards() = default;

template <typename Response, typename Request, typename Method>
absl::StatusOr<Response> OtherShards::Call(const v1::FindShardResponse& shard, Method method, const Request& request,
                                           const std::string& replica) {
  const std::string& name = shard.route().shard();
  if (shard.endpoints().empty()) return Unavailable("no endpoint of shard ", name, " is known");
  const std::vector<std::string> endpoints(shard.endpoints().begin(), shard.endpoints().end());
  MutexLock lock(mutex_);
  if (cancelled_) return absl::CancelledError("this replica is stopping");
  std::unique_ptr<rpc::LeaderClient>& known = clients_[replica.empty() ? name : StrCat(name, " at ", replica)];
  if (known == nullptr) known = std::make_unique<rpc::LeaderClient>(pool_, endpoints, "shard " + name, name);
  rpc::LeaderClient& client = *known;
  lock.unlock();
  client.tracker().SetEndpoints(endpoints);
  Response response;
  absl::Status answer;
  const auto time = std::is_same_v<Response, v1::ChunkHistory> ? kTimeForHistory : kTimeForOtherShard;
  TERRANE_RETURN_IF_ERROR(client.Call(Clock::System()->Now() + time, [&](const std::shared_ptr<grpc::Channel>& channel,
                                                                         grpc::ClientContext* context) {
    response.Clear();
    const grpc::Status status = (v1::ShardTransactions::NewStub(channel).get()->*method)(context, request, &response);
    answer = rpc::FromGrpc(status);
    // The other shard may wait for something that only the caller's thread can fetch. So this ends the attempts.
    return rpc::ReasonOf(answer) == v1::ErrorDetail::CHUNK_MOVING ? grpc::Status::OK : status;
  }));
  TERRANE_RETURN_IF_ERROR(answer);
  return response;
}

absl::StatusOr<v1::FindShardResponse> OtherShards::Find(const v1::FindShardRequest& request) {
  return metadata_.FindShard(request, kTimeForOtherShard);
}

absl::StatusOr<v1::FindShardResponse> OtherShards::FindByName(const std::string& shard) {
  v1::FindShardRequest request;
  request.set_shard(shard);
  return Find(request);
}

absl::StatusOr<v1::AskOutcomeResponse> OtherShards::AskOutcome(const v1::FindShardResponse& owner,
                                                               const v1::AskOutcomeRequest& request) {
  return Call<v1::AskOutcomeResponse>(owner, &v1::ShardTransactions::Stub::AskOutcome, request);
}

absl::StatusOr<v1::ListPreparedResponse> OtherShards::ListPrepared(const std::string& shard) {
  TERRANE_ASSIGN_OR_RETURN(const v1::FindShardResponse found, FindByName(shard));
  if (found.gone()) return v1::ListPreparedResponse();
  return Call<v1::ListPreparedResponse>(found, &v1::ShardTransactions::Stub::ListPrepared, v1::ListPreparedRequest());
}

absl::StatusOr<v1::ChunkHistory> OtherShards::ReadHistory(const std::string& shard,
                                                          const v1::ReadHistoryRequest& request) {
  TERRANE_ASSIGN_OR_RETURN(const v1::FindShardResponse found, FindByName(shard));
  return Call<v1::ChunkHistory>(found, &v1::ShardTransactions::Stub::ReadHistory, request);
}

absl::StatusOr<v1::ChunkHistory> OtherShards::ReadHistoryOfReplica(const std::string& shard,
                                                                   const std::string& endpoint,
                                                                   const v1::ReadHistoryRequest& request) {
  v1::FindShardResponse found;
  found.mutable_route()->set_shard(shard);
  found.add_endpoints(endpoint);
  return Call<v1::ChunkHistory>(found, &v1::ShardTransactions::Stub::ReadHistory, request, endpoint);
}

void OtherShards::Cancel() {
  metadata_.Cancel();
  MutexLock lock(mutex_);
  cancelled_ = true;
  for (const auto& [shard, client] : clients_) client->Cancel();
}

}  // namespace terrane::shard
