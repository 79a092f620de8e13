#include "proxy/server/recovery_service.h"

#include <algorithm>
#include <thread>

#include "absl/strings/str_join.h"
#include "net/rpc/any_method.h"
#include "net/rpc/leader_client.h"
#include "net/rpc/reconnect.h"
#include "net/rpc/unary.h"
#include "terrane/v1/backup.stubs.h"
#include "terrane/v1/disasters.stubs.h"

namespace terrane::proxy {
namespace {

constexpr std::chrono::seconds kTimeForReplica(1);
constexpr std::chrono::minutes kTimeForRebuild(5);
constexpr std::chrono::milliseconds kTimeForElection(5000);

std::string GroupOf(const std::string& shard) {
  return shard.empty() ? "meta" : shard;
}

// kFailedPrecondition: the group has a leader, or can elect one without losing anything.
absl::Status CheckNeedsRecovery(const v1::InspectGroupResponse& group, const v1::LogReport& survivor) {
  int present = 0;
  for (const v1::InspectedReplica& replica : group.replicas()) {
    if (replica.log().has_leader()) return FailedPrecondition("the group has a leader, so it needs no recovery");
    const auto& voters = survivor.voters();
    if (replica.log().has_data() && std::count(voters.begin(), voters.end(), replica.log().replica_id()) > 0) ++present;
  }
  if (2 * present <= survivor.voters_size()) return absl::OkStatus();
  return FailedPrecondition(present, " of ", survivor.voters_size(),
                            " voters answer and have data, so the group can elect a leader; check their connections");
}

class RecoveryService final : public v1::Recovery::CallbackService {
 public:
  using Context = grpc::CallbackServerContext;
  RecoveryService(const routing::RouteTable* routes, const KnownEndpoints* metadata, rpc::ChannelPool* pool,
                  Executor* workers, RebuildHook rebuild_here)
      : routes_(*routes),
        metadata_(*metadata),
        pool_(*pool),
        workers_(workers),
        rebuild_here_(std::move(rebuild_here)) {}

  grpc::ServerUnaryReactor* Inspect(Context* context, const v1::InspectGroupRequest* request,
                                    v1::InspectGroupResponse* response) override {
    return rpc::RunBlocking(context, workers_,
                            [=, this](const rpc::Call&) { return AskAll(request->shard(), response); });
  }

  grpc::ServerUnaryReactor* Recover(Context* context, const v1::RecoverGroupRequest* request,
                                    v1::RecoverGroupResponse*) override {
    return rpc::RunBlocking(context, workers_, [=, this](const rpc::Call&) -> absl::Status {
      v1::InspectGroupResponse group;
      TERRANE_RETURN_IF_ERROR(AskAll(request->shard(), &group));
      const auto survivor = std::ranges::find(group.replicas(), request->endpoint(), &v1::InspectedReplica::endpoint);
      if (survivor == group.replicas().end()) return NotFound("the group has no replica at ", request->endpoint());
      if (!survivor->has_log()) return FailedPrecondition(request->endpoint(), ": ", survivor->error());
      TERRANE_RETURN_IF_ERROR(CheckNeedsRecovery(group, survivor->log()));
      v1::ContinueAloneRequest order;
      v1::ContinueAloneResponse done;
      order.set_group(GroupOf(request->shard()));
      order.set_last(request->last());
      const absl::Status status = Ask(request->endpoint(), order, &done);
      // The survivor starts again at once, often before its answer has left.
      return rpc::NobodyAnswered(status) && !rpc::NothingWasSent(status) ? absl::OkStatus() : status;
    });
  }

  grpc::ServerUnaryReactor* RebuildMetadata(Context* context, const v1::RebuildMetadataRequest* request,
                                            v1::RebuildMetadataResponse* response) override {
    return rpc::RunBlocking(context, workers_, [=, this](const rpc::Call& call) -> absl::Status {
      v1::RebuildEmptyServiceRequest order;
      v1::RebuildMetadataRequest& wanted = *order.mutable_request() = *request;
      const std::shared_ptr<const routing::ChunkMap> map = routes_.Get();
      for (const auto& [name, shard] : map->shards())
        wanted.mutable_endpoints()->Add(shard.replicas.begin(), shard.replicas.end());
      v1::InspectGroupResponse group;
      TERRANE_RETURN_IF_ERROR(AskAll("", &group));
      const auto has_leader = [](const v1::InspectedReplica& replica) { return replica.log().has_leader(); };
      // The processes of a new service may just have started.
      for (const MonotonicTime end = Clock::System()->Now() + kTimeForElection;
           !rebuild_here_ && std::ranges::any_of(group.replicas(), &v1::InspectedReplica::has_log) &&
           std::ranges::none_of(group.replicas(), has_leader) && Clock::System()->Now() < end;) {
        std::this_thread::sleep_for(kTimeForElection / 100);
        group.Clear();
        TERRANE_RETURN_IF_ERROR(AskAll("", &group));
      }
      if (std::ranges::any_of(group.replicas(), has_leader)) {
        rpc::LeaderClient leader(&pool_, metadata_.All());
        const auto attempt = [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* inner) {
          return v1::MetadataCopies::NewStub(channel)->Rebuild(inner, order, response);
        };
        return leader.Call(call.DeadlineOr(kTimeForRebuild), attempt, kTimeForRebuild, /*repeatable=*/false);
      }
      for (const v1::InspectedReplica& replica : group.replicas()) {
        if (replica.log().has_data()) TERRANE_RETURN_IF_ERROR(CheckNeedsRecovery(group, replica.log()));
      }
      if (rebuild_here_) return rebuild_here_(wanted, response);
      return FailedPrecondition(
          "no metadata node leads at ", absl::StrJoin(metadata_.All(), ", "),
          ". Start the terrane-meta processes with empty directories, with the id of the cluster as "
          "--cluster, and without --join. In a cluster of `terrane serve`, give a node as --proxy");
    });
  }

 private:
  absl::Status Ask(const std::string& endpoint, const google::protobuf::Message& request,
                   google::protobuf::Message* response) const {
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + kTimeForReplica);
    return rpc::FromGrpc(rpc::CallMethod(rpc::Reconnected(pool_.Get(endpoint)).get(), &context, request, response));
  }

  absl::Status AskAll(const std::string& shard, v1::InspectGroupResponse* group) const {
    std::vector<std::string> endpoints = metadata_.All();
    if (!shard.empty()) {
      const std::shared_ptr<const routing::ChunkMap> map = routes_.Get();
      const routing::ShardEndpoints* const known = map->FindShard(shard);
      if (known == nullptr) return rpc::WithReason(NotFound("no shard ", shard), v1::ErrorDetail::NO_SUCH_SHARD);
      endpoints = known->replicas;
    }
    v1::DescribeLogRequest question;
    question.set_group(GroupOf(shard));
    for (const std::string& endpoint : endpoints) {
      v1::LogReport report;
      const absl::Status status = Ask(endpoint, question, &report);
      // A metadata node can be known by two addresses.
      const auto is_same = [&](const v1::InspectedReplica& other) {
        return other.log().replica_id() == report.replica_id();
      };
      if (status.ok() && std::ranges::any_of(group->replicas(), is_same)) continue;
      v1::InspectedReplica& replica = *group->add_replicas();
      replica.set_endpoint(endpoint);
      replica.set_error(std::string(MessageOf(status)));
      if (status.ok()) *replica.mutable_log() = report;
    }
    return absl::OkStatus();
  }

  const routing::RouteTable& routes_;
  const KnownEndpoints& metadata_;
  rpc::ChannelPool& pool_;
  Executor* const workers_;
  const RebuildHook rebuild_here_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeRecoveryService(const routing::RouteTable* routes, const KnownEndpoints* metadata,
                                                   rpc::ChannelPool* pool, Executor* workers,
                                                   RebuildHook rebuild_here) {
  return std::make_unique<RecoveryService>(routes, metadata, pool, workers, std::move(rebuild_here));
}

}  // namespace terrane::proxy
