#include "shard/server/backup_jobs_service.h"

#include <algorithm>

#include "common/runtime/machine_cores.h"
#include "net/rpc/stream.h"
#include "shard/backup/load_job.h"
#include "shard/backup/save_jobs.h"
#include "terrane/v1/backup_jobs.stubs.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

constexpr std::chrono::seconds kTimeToCatchUpForAJob(3);

// Each has up to three files in memory. Two let the work on one file overlap with the transfer of another.
size_t ThreadsOfAJob(int share_of_cores) {
  return static_cast<size_t>(std::clamp(CoresForThisProcess() / share_of_cores, 2, 16));
}

const v1::BackupJob& JobIn(const v1::ShardJobRequest& request) {
  if (request.has_save_chunks()) return request.save_chunks().job();
  if (request.has_save_changes()) return request.save_changes().job();
  return request.has_check_files() ? request.check_files().job() : request.load_chunks().job();
}

absl::Status CheckFiles(const v1::CheckFilesRequest& request, JobFiles& files) {
  absl::StatusOr<v1::CheckedFiles> checked =
      archive::CheckShardFiles(files, request, ThreadsOfAJob(2), std::bind_front(&JobFiles::TellProgress, &files));
  if (files.is_unreachable()) return absl::OkStatus();  // the command does it
  TERRANE_RETURN_IF_ERROR(checked.status());
  v1::JobNews news;
  *news.mutable_checked() = *std::move(checked);
  return files.Tell(std::move(news));
}

class ShardBackupJobsService final : public v1::ShardBackupJobs::CallbackService {
 public:
  ShardBackupJobsService(const Core* core, HoldRestoredFiles hold, Executor* jobs)
      : core_(*core), hold_(std::move(hold)), jobs_(jobs) {}

  grpc::ServerWriteReactor<v1::JobNews>* Run(grpc::CallbackServerContext* context,
                                             const v1::ShardJobRequest* request) override {
    return rpc::RunStream<v1::JobNews>(context, jobs_, [this, request](const auto& stream) {
      const JobLink link{.tell = [&stream](v1::JobNews news) { return stream->Write(std::move(news)); },
                         .cancelled = [&stream] { return stream->cancelled(); }};
      stream->Finish(RunJob(*request, link));
    });
  }

  grpc::ServerUnaryReactor* Supply(grpc::CallbackServerContext* context, const v1::ShardSupplyRequest* request,
                                   v1::SupplyFileResponse*) override {
    return rpc::RunUnary(context, nullptr, [request, this](const rpc::Call&, const rpc::Done& done) {
      done(supplied_.Supply(request->file()));
    });
  }

 private:
  absl::Status RunJob(const v1::ShardJobRequest& request, const JobLink& link) {
    if (request.job_case() == v1::ShardJobRequest::JOB_NOT_SET) return InvalidArgument("job: it is missing");
    const v1::BackupJob& job = JobIn(request);
    if (job.shard() != core_.shard) return Unavailable("this is a replica of shard ", core_.shard);
    absl::StatusOr<archive::Seal> seal = archive::Seal::OfFileKey(job.file_credentials());
    TERRANE_RETURN_IF_ERROR(Annotate(seal.status(), "file_credentials"));
    const Position position(request.position());
    if (position.value() != 0 &&
        core_.store->WaitAppliedBeyond(Position(position.value() - 1), kTimeToCatchUpForAJob) < position)
      return Unavailable("this replica lags behind its leader");
    const JobFiles::Use use = request.has_check_files()   ? JobFiles::Use::kReadDirectly
                              : request.has_load_chunks() ? JobFiles::Use::kRead
                                                          : JobFiles::Use::kWrite;
    JobFiles files(&job, *std::move(seal), use, &link, &supplied_);
    // A backup runs beside applications, and a restore usually does not.
    if (request.has_save_chunks()) return SaveChunks(*core_.store, request.save_chunks(), ThreadsOfAJob(4), files);
    if (request.has_save_changes()) return SaveChanges(*core_.store->View(), request.save_changes(), position, files);
    if (request.has_check_files()) return CheckFiles(request.check_files(), files);
    const v1::LoadChunksRequest& load = request.load_chunks();
    return LoadChunks(core_, hold_, load, ThreadsOfAJob(load.as_writes() ? 8 : 2), files);
  }

  const Core& core_;
  const HoldRestoredFiles hold_;
  Executor* const jobs_;
  SuppliedFiles supplied_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeShardBackupJobsService(const Core* core, HoldRestoredFiles hold, Executor* jobs) {
  return std::make_unique<ShardBackupJobsService>(core, std::move(hold), jobs);
}

}  // namespace terrane::shard
