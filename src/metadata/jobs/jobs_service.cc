#include "metadata/jobs/jobs_service.h"

#include <set>

#include "absl/strings/numbers.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "metadata/jobs/backup_frontend.h"
#include "metadata/jobs/shard_move_plan.h"
#include "metadata/node.h"
#include "metadata/placement/copies.h"
#include "metadata/shard_reports.h"
#include "metadata/state/jobs.h"
#include "net/rpc/unary.h"
#include "terrane/v1/jobs.stubs.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kTimeForJobs(30);
constexpr std::chrono::milliseconds kUsualWindowOfAJob = std::chrono::hours(1);
constexpr std::chrono::milliseconds kGreatestPauseOfAJob = std::chrono::hours(1);

absl::StatusOr<v1::Job> WantedJob(const v1::MoveShardRequest& request) {
  v1::Job job;
  job.set_source(request.source());
  const std::set<std::string> targets(request.targets().begin(), request.targets().end());
  job.mutable_targets()->Assign(targets.begin(), targets.end());
  job.set_reversible_ms(request.has_reversible_ms() ? request.reversible_ms() : kUsualWindowOfAJob.count());
  job.set_max_pause_ms(request.max_pause_ms());
  if (targets.size() == targets.count(request.source()))
    return InvalidArgument("targets: name another shard than the source");
  if (job.reversible_ms() < 0 || job.reversible_ms() > kLongestWindow.count())
    return InvalidArgument("a move can be reversible for 0 to 30 days (reversible_ms)");
  if (job.max_pause_ms() < 0 || job.max_pause_ms() > kGreatestPauseOfAJob.count())
    return InvalidArgument("max_pause_ms must lie between 0 and an hour");
  return job;
}

absl::Status CheckTargetsOf(const State& state, const v1::Job& job) {
  for (const std::string& name : job.targets()) {
    const v1::Shard* const shard = state.FindShard(name);
    if (shard == nullptr) return Aborted("shard ", name, " was removed meanwhile");
    if (shard->has_drain())
      return FailedPrecondition("shard ", name, " drains, so it gets no chunks (terrane shard drain ", name,
                                " --cancel)");
    if (name != job.source() && VotersOf(*shard) < WantedCopies(state)) {
      return FailedPrecondition("shard ", name, " is incomplete: the cluster wants ", WantedCopies(state),
                                " copies, and it has ", VotersOf(*shard), ". Add replicas, or change cluster.copies");
    }
  }
  return absl::OkStatus();
}

v1::MoveShardResponse SharesOf(const v1::Job& job) {
  v1::MoveShardResponse response;
  for (const std::string& target : job.targets()) {
    if (target == job.source()) continue;
    v1::MoveShardResponse::Share& share = *response.add_shares();
    share.set_shard(target);
    for (const v1::Job::Part& part : job.plan()) {
      if (part.target() != target) continue;
      share.set_chunks(share.chunks() + 1);
      share.set_bytes(share.bytes() + part.bytes());
    }
  }
  return response;
}

class JobsService final : public v1::Jobs::CallbackService {
 public:
  using Context = grpc::CallbackServerContext;
  using Reactor = grpc::ServerUnaryReactor;
  JobsService(const JobSources& sources, JobLoop* loop, Executor* executor)
      : sources_(sources), node_(sources.node), loop_(*loop), executor_(executor) {}

  Reactor* List(Context* context, const v1::ListJobsRequest* request, v1::ListJobsResponse* response) override {
    return Serve(context, response,
                 [=, this](MonotonicTime deadline) { return ListJobs(sources_, *request, deadline); });
  }
  Reactor* MoveShard(Context* context, const v1::MoveShardRequest* request, v1::MoveShardResponse* response) override {
    return Serve(context, response, [=, this](MonotonicTime deadline) { return Begin(*request, deadline); });
  }
  Reactor* Steer(Context* context, const v1::SteerJobRequest* request, v1::JobInfo* response) override {
    return Serve(context, response, [=, this](MonotonicTime deadline) {
      return request->id().starts_with(kBackupJobPrefix) ? backups_.Steer(*request, deadline)
                                                         : SteerNow(*request, deadline);
    });
  }
  Reactor* ScheduleBackup(Context* context, const v1::ScheduleBackupRequest* request,
                          v1::ScheduleBackupResponse* response) override {
    return Serve(context, response,
                 [=, this](MonotonicTime deadline) { return backups_.Schedule(*request, deadline); });
  }
  Reactor* LeaseBackup(Context* context, const v1::LeaseBackupRequest* request,
                       v1::LeaseBackupResponse* response) override {
    return Serve(context, response, [=, this](MonotonicTime deadline) { return backups_.Lease(*request, deadline); });
  }
  Reactor* AskForBackup(Context* context, const v1::AskForBackupRequest* request,
                        v1::AskForBackupResponse* response) override {
    return Serve(context, response, [=, this](MonotonicTime deadline) { return backups_.Ask(*request, deadline); });
  }

 private:
  template <typename Response, typename Work>
  Reactor* Serve(Context* context, Response* response, Work work) {
    return rpc::RunBlocking(context, executor_, [response, work](const rpc::Call& call) -> absl::Status {
      TERRANE_ASSIGN_OR_RETURN(*response, work(call.DeadlineOr(kTimeForJobs)));
      return absl::OkStatus();
    });
  }

  absl::StatusOr<v1::CommandResult> Commit(v1::JobChange change, const std::string& request_id,
                                           MonotonicTime deadline) {
    v1::MetadataCommand command;
    command.set_request_id(request_id.empty() ? NewUniqueBytes() : request_id);
    *command.mutable_change_job() = std::move(change);
    absl::StatusOr<v1::CommandResult> result = node_.Commit(std::move(command), deadline);
    loop_.Poke();
    return result;
  }

  absl::StatusOr<v1::Job> Plan(const v1::MoveShardRequest& request, MonotonicTime deadline) {
    TERRANE_ASSIGN_OR_RETURN(v1::Job job, WantedJob(request));
    TERRANE_RETURN_IF_ERROR(CheckShardExists(node_, job.source()));
    std::set<std::string> shards(job.targets().begin(), job.targets().end());
    for (const std::string& target : shards) TERRANE_RETURN_IF_ERROR(CheckShardExists(node_, target));
    shards.insert(job.source());
    for (const auto& [shard, status] : AskLeaders(node_, shards, deadline)) {
      if (absl::IsCancelled(status)) return Unavailable(MessageOf(status));  // this node is shutting down
      if (!status.ok())
        return FailedPrecondition("shard ", shard, " does not answer. Start its replicas (", MessageOf(status), ")");
    }
    // The sizes only divide the chunks, so a report that lacks one does no harm.
    const ShardReports reports =
        DescribeShards(node_, std::min(deadline, node_.clock()->Now() + std::chrono::seconds(2)));
    const auto report = reports.find(job.source());
    const auto bytes_of = [&](const v1::Chunk& chunk) -> int64_t {
      if (report == reports.end() || !report->second.ok()) return 0;
      return SumOf(PartsOf(*report->second, chunk.copy_id(), chunk.range())).documents().bytes();
    };
    TERRANE_RETURN_IF_ERROR(node_.Read([&](const State& state) {
      TERRANE_RETURN_IF_ERROR(CheckTargetsOf(state, job));
      return PlanShardMove(state, bytes_of, &job);
    }));
    if (job.plan().empty()) return FailedPrecondition("shard ", job.source(), " has no chunk that could move");
    return job;
  }

  absl::StatusOr<v1::MoveShardResponse> Begin(const v1::MoveShardRequest& request, MonotonicTime deadline) {
    TERRANE_RETURN_IF_ERROR(node_.Barrier(deadline));
    TERRANE_RETURN_IF_ERROR(node_.CheckLevel(kVersion03Level));
    // A repeated request must not be planned again, because chunks have moved since.
    std::optional<v1::CommandResult> result =
        node_.Read([&](const State& state) { return state.ResultOf(request.request_id()); });
    if (!result) {
      v1::JobChange change;
      TERRANE_ASSIGN_OR_RETURN(*change.mutable_start(), Plan(request, deadline));
      if (request.dry_run()) return SharesOf(change.start());
      TERRANE_ASSIGN_OR_RETURN(result, Commit(std::move(change), request.request_id(), deadline));
    }
    v1::MoveShardResponse response = node_.Read([id = result->job()](const State& state) {
      return state.jobs().contains(id) ? SharesOf(state.jobs().at(id)) : v1::MoveShardResponse();
    });
    response.set_id(StrCat(result->job()));
    return response;
  }

  absl::StatusOr<v1::JobInfo> SteerNow(const v1::SteerJobRequest& request, MonotonicTime deadline) {
    TERRANE_RETURN_IF_ERROR(node_.Barrier(deadline));
    TERRANE_RETURN_IF_ERROR(node_.CheckLevel(kVersion03Level));
    v1::ListJobsRequest list;
    list.set_id(request.id());
    if (request.id().starts_with(kRestoreJobPrefix)) {
      TERRANE_RETURN_IF_ERROR(
          node_.Read([&](const State& state) { return node_.restores().Steer(state, request.id(), request.wish()); }));
      return Listed(list, deadline);
    }
    v1::JobChange change;
    const bool pauses_or_resumes = request.wish() == v1::PAUSE_JOB || request.wish() == v1::RESUME_JOB;
    if (uint64_t id = 0; absl::SimpleAtoi(request.id(), &id)) {
      change.mutable_steer()->set_id(id);
      change.mutable_steer()->set_wish(request.wish());
    } else if (request.id().starts_with(kDrainJobPrefix) && pauses_or_resumes) {
      change.mutable_pause_drain()->set_shard(request.id().substr(kDrainJobPrefix.size()));
      change.mutable_pause_drain()->set_paused(request.wish() == v1::PAUSE_JOB);
    } else if (uint32_t collection = 0;
               request.id().starts_with(kIndexJobPrefix) && pauses_or_resumes &&
               absl::SimpleAtoi(
                   request.id().substr(kIndexJobPrefix.size(), request.id().find('.') - kIndexJobPrefix.size()),
                   &collection)) {
      change.mutable_pause_builds()->set_collection_id(collection);
      change.mutable_pause_builds()->set_paused(request.wish() == v1::PAUSE_JOB);
    } else {
      return InvalidArgument("id: expected the number of the move of a shard, backup:NUMBER or restore:NUMBER; with ",
                             "PAUSE_JOB or RESUME_JOB also drain:SHARD or index:NUMBER.NUMBER");
    }
    if (change.has_steer()) list.set_id(StrCat(change.steer().id()));
    TERRANE_RETURN_IF_ERROR(Commit(std::move(change), request.request_id(), deadline).status());
    return Listed(list, deadline);
  }

  absl::StatusOr<v1::JobInfo> Listed(const v1::ListJobsRequest& list, MonotonicTime deadline) const {
    TERRANE_ASSIGN_OR_RETURN(const v1::ListJobsResponse listed, ListJobs(sources_, list, deadline));
    return listed.jobs(0);
  }

  const JobSources sources_;
  Node& node_;
  JobLoop& loop_;
  Executor* const executor_;
  BackupFrontend backups_{&node_};
};

}  // namespace

std::unique_ptr<grpc::Service> MakeJobsService(const JobSources& sources, JobLoop* loop, Executor* executor) {
  return std::make_unique<JobsService>(sources, loop, executor);
}

}  // namespace terrane::metadata
