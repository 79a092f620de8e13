#include "proxy/server/backup_jobs_service.h"

#include <algorithm>
#include <set>

#include "net/rpc/any_method.h"
#include "net/rpc/distances.h"
#include "net/rpc/stream.h"
#include "terrane/v1/backup_jobs.stubs.h"

namespace terrane::proxy {
namespace {

using NewsStream = rpc::ServerStream<v1::JobNews>;

constexpr std::chrono::hours kTimeForAJob(24 * 7);
constexpr std::chrono::seconds kTimeForAStepOfAJob(10);

// The replicas of one shard, for one request.
class JobRelay {
 public:
  JobRelay(rpc::ChannelPool* pool, const routing::RouteTable& routes, const std::string& shard) : pool_(*pool) {
    const std::shared_ptr<const routing::ChunkMap> map = routes.Get();
    if (const routing::ShardEndpoints* const known = map->FindShard(shard)) {
      replicas_ = known->replicas;
      LetLead(known->leader);
    }
  }

  // Asks the leader first.
  absl::Status Call(const google::protobuf::Message& request, google::protobuf::Message* response,
                    MonotonicTime deadline) {
    absl::Status status = Unavailable("this proxy does not know it");
    for (const std::string& endpoint : std::vector(replicas_)) {
      grpc::ClientContext context;
      context.set_deadline(rpc::SystemDeadline(deadline));
      status = rpc::FromGrpc(rpc::CallMethod(pool_.Get(endpoint).get(), &context, request, response));
      if (status.ok()) LetLead(endpoint);
      if (!absl::IsUnavailable(status) && !absl::IsNotFound(status)) break;
    }
    return status;
  }

  // The leader makes sure that no later entry changes these collections up to the time. Then followers can do the work.
  absl::Status RunOnFollower(v1::ShardJobRequest job, const v1::ShardChangesRequest& closing, uint32_t failures,
                             NewsStream& stream) {
    v1::ShardChangesResponse closed;
    TERRANE_RETURN_IF_ERROR(Call(closing, &closed, Clock::System()->Now() + kTimeForAStepOfAJob));
    job.set_position(closed.position());
    std::rotate(replicas_.begin(), replicas_.begin() + 1, replicas_.end());
    // The command, and so its store, is probably near this proxy.
    if (replicas_.size() > 1) rpc::AwaitDistances(replicas_);
    if (replicas_.size() > 1) SortNearestFirst(&replicas_, rpc::KnownDistance);
    std::rotate(replicas_.begin(), replicas_.begin() + static_cast<ptrdiff_t>(failures % replicas_.size()),
                replicas_.end());
    return Run(job, stream);
  }

  // Tries the replicas in turn, until one has begun.
  absl::Status Run(const v1::ShardJobRequest& job, NewsStream& stream) {
    absl::Status status = Unavailable("this proxy does not know it");
    for (const std::string& endpoint : replicas_) {
      const auto context = std::make_shared<grpc::ClientContext>();
      context->set_deadline(rpc::SystemDeadline(stream.call().DeadlineOr(kTimeForAJob)));
      stream.OnCancel([context] { context->TryCancel(); });
      v1::JobNews news;
      bool begun = false;
      const absl::Status ended =
          rpc::FromGrpc(rpc::ReadMethod(pool_.Get(endpoint).get(), context.get(), job, &news, [&] {
            begun = true;
            return stream.Write(std::move(news));
          }));
      // A replica that stops cancels its calls.
      absl::Status result = absl::IsCancelled(ended) ? Unavailable(endpoint, " has ended the job") : ended;
      if (begun || stream.cancelled() || (!absl::IsUnavailable(result) && !absl::IsOutOfRange(result))) return result;
      if (!absl::IsOutOfRange(status)) status = result;
    }
    return status;
  }

 private:
  void LetLead(const std::string& leader) {
    std::stable_partition(replicas_.begin(), replicas_.end(),
                          [&](const std::string& endpoint) { return endpoint == leader; });
  }

  rpc::ChannelPool& pool_;
  std::vector<std::string> replicas_;  // in the order in which to ask them
};

class BackupJobsService final : public v1::BackupJobs::CallbackService {
 public:
  using Context = grpc::CallbackServerContext;
  using Writer = grpc::ServerWriteReactor<v1::JobNews>;
  BackupJobsService(const Forwarding& forwarding, const routing::RouteTable* routes, Executor* jobs)
      : forwarding_(forwarding), routes_(*routes), jobs_(jobs) {}

  grpc::ServerUnaryReactor* GetHistory(Context* context, const v1::GetHistoryRequest* request,
                                       v1::ChangeSourcesResponse* response) override {
    return rpc::RunBlocking(context, forwarding_.workers, [=, this](const rpc::Call& call) {
      v1::ChangeSourcesRequest asked;
      asked.set_from(request->after() + 1);
      asked.set_until(request->until());
      asked.set_with_catalog(true);
      return forwarding_.admin->Run(call, "", asked, response);
    });
  }

  Writer* SaveChunks(Context* context, const v1::SaveChunksRequest* request) override {
    return Serve(context, request->job(), [request](JobRelay& relay, NewsStream& stream) {
      std::set<uint32_t> collections;
      for (const v1::Chunk& chunk : request->chunks()) collections.insert(chunk.collection_id());
      v1::ShardChangesRequest closing;
      closing.set_until(request->time());
      closing.mutable_collections()->Add(collections.begin(), collections.end());
      v1::ShardJobRequest job;
      *job.mutable_save_chunks() = *request;
      return relay.RunOnFollower(std::move(job), closing, request->job().failures(), stream);
    });
  }

  Writer* SaveChanges(Context* context, const v1::SaveChangesRequest* request) override {
    return Serve(context, request->job(), [request](JobRelay& relay, NewsStream& stream) {
      if (!std::ranges::is_sorted(request->collections())) return InvalidArgument("collections: they must be sorted");
      v1::ShardChangesRequest closing;
      closing.set_until(request->until());
      *closing.mutable_collections() = request->collections();
      v1::ShardJobRequest job;
      *job.mutable_save_changes() = *request;
      // It must not wait for prepared transactions, whose outcome may lie on the dead shard.
      if (request->tells_commits()) return relay.Run(job, stream);
      return relay.RunOnFollower(std::move(job), closing, request->job().failures(), stream);
    });
  }

  Writer* CheckFiles(Context* context, const v1::CheckFilesRequest* request) override {
    return Serve(context, request->job(), [request](JobRelay& relay, NewsStream& stream) {
      v1::ShardJobRequest job;
      *job.mutable_check_files() = *request;
      return relay.Run(job, stream);
    });
  }

  Writer* LoadChunks(Context* context, const v1::LoadChunksRequest* request) override {
    return Serve(context, request->job(), [request](JobRelay& relay, NewsStream& stream) {
      v1::ShardJobRequest job;
      *job.mutable_load_chunks() = *request;
      return relay.Run(job, stream);
    });
  }

  grpc::ServerUnaryReactor* SupplyFile(Context* context, const v1::SupplyFileRequest* request,
                                       v1::SupplyFileResponse* response) override {
    return rpc::RunBlocking(context, jobs_, [=, this](const rpc::Call& call) {
      v1::ShardSupplyRequest supply;
      *supply.mutable_file() = *request;
      return Annotate(RelayTo(request->shard()).Call(supply, response, call.DeadlineOr(kTimeForAJob)),
                      "shard " + request->shard());
    });
  }

 private:
  JobRelay RelayTo(const std::string& shard) const { return {forwarding_.metadata->pool(), routes_, shard}; }

  Writer* Serve(Context* context, const v1::BackupJob& job, std::function<absl::Status(JobRelay&, NewsStream&)> run) {
    return rpc::RunStream<v1::JobNews>(context, jobs_, [this, &job, run = std::move(run)](const auto& stream) {
      JobRelay relay = RelayTo(job.shard());
      stream->Finish(Annotate(run(relay, *stream), "shard " + job.shard()));
    });
  }

  const Forwarding forwarding_;
  const routing::RouteTable& routes_;
  Executor* const jobs_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeBackupJobsService(const Forwarding& forwarding, const routing::RouteTable* routes,
                                                     Executor* jobs) {
  return std::make_unique<BackupJobsService>(forwarding, routes, jobs);
}

}  // namespace terrane::proxy
