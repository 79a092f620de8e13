#include "metadata/jobs/backup_frontend.h"

#include <thread>

#include "common/base/random.h"
#include "common/base/status.h"
#include "common/base/time_text.h"
#include "common/base/units.h"
#include "common/limits/backup_limits.h"
#include "metadata/health/last_backup.h"
#include "metadata/node.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::milliseconds kBetweenLooksAtALease(20);

absl::Status CheckSchedule(const v1::ScheduleBackupRequest& request) {
  constexpr size_t kLargestSchedule = 8192;
  constexpr int64_t kShortestPauseMs = 100;
  const v1::BackupSchedule& schedule = request.schedule();
  TERRANE_RETURN_IF_ERROR(CheckBackupPlace(request.place(), "place"));
  if (!request.place().starts_with('/') && !request.place().starts_with("s3://"))
    return InvalidArgument("place: expected an absolute path or s3://BUCKET/PREFIX");
  if (schedule.every_ms() < kShortestPauseMs || schedule.every_ms() > kLongestBackupPause.count())
    return InvalidArgument("the pause between rounds (--every, every_ms) must lie between 100 ms and a year");
  // A base is renewed when it is that old.
  if (schedule.keep_ms() <= schedule.every_ms())
    return InvalidArgument("the time to keep (--keep, keep_ms) must be longer than the pause between rounds");
  if (schedule.verify_every_ms() < 0 || schedule.verify_every_ms() > kLongestBackupPause.count())
    return InvalidArgument("the pause between verifications (--verify-every, verify_every_ms) is at most a year");
  if (schedule.bytes_per_second() < 0) return InvalidArgument("bytes_per_second is negative");
  if (schedule.ByteSizeLong() <= kLargestSchedule) return absl::OkStatus();
  return InvalidArgument("the options for S3 have more than ", kLargestSchedule, " bytes");
}

std::string AgoText(int64_t wall_ms, WallTime now) {
  return FormatMillis(static_cast<double>(std::max<int64_t>(now.count() - wall_ms, 0))) + " ago";
}

std::string WhyBackupWaits(const v1::ArchiveRecord& archive, const BackupLeases::Condition& condition, WallTime now) {
  if (!archive.paused() && !condition.failure.empty()) return condition.failure;
  if (!archive.paused() && condition.runner.empty())
    return archive.has_schedule() ? "no proxy runs it yet" : "its command does not answer";
  if (!archive.paused() && ContinuousBackupOf(archive, now).is_overdue())
    return StrCat("the round of ", condition.runner, " takes long. Check the store and the shards");
  if (!archive.damage().empty()) return "the verification has found damage: " + archive.damage();
  return condition.gap.empty() ? "" : "it has a gap " + condition.gap;
}

}  // namespace

v1::JobInfo DescribeBackup(const v1::ArchiveRecord& archive, const BackupLeases::Condition& condition, WallTime now) {
  v1::JobInfo job;
  job.set_id(JobIdOf(archive));
  job.set_kind(v1::JobInfo::BACKUP);
  job.set_state(archive.paused() ? v1::JobInfo::PAUSED : v1::JobInfo::RUNNING);
  job.set_subject(archive.place());
  *job.mutable_archive() = archive;
  if (!IsContinuous(archive)) {
    job.set_state(v1::JobInfo::UNDONE);
    return job;
  }
  if (condition.writer != 0) job.set_runner(condition.runner);
  job.set_is_failing(!archive.paused() && !condition.failure.empty());
  job.set_reason(WhyBackupWaits(archive, condition, now));
  job.set_progress(condition.progress);
  if (archive.content().base() == 0) return job;
  job.set_done(1);
  job.set_progress(StrCat("covers from ", UtcText(WallTime(archive.content().from_ms())), " until ",
                          AgoText(archive.content().until_ms(), now),
                          archive.verified_ms() == 0 ? "" : "; verified " + AgoText(archive.verified_ms(), now),
                          condition.progress.empty() ? "" : "; ", condition.progress));
  return job;
}

BackupFrontend::BackupFrontend(Node* node) : node_(*node), leases_(node->backup_leases()) {}

v1::ArchiveRecord BackupFrontend::RecordOf(const std::string& place) const {
  return node_.Read([&place](const State& state) {
    const auto found = state.archives().find(place);
    return found == state.archives().end() ? v1::ArchiveRecord() : found->second;
  });
}

absl::Status BackupFrontend::CheckNoCommandRuns(const v1::ArchiveRecord& archive) const {
  const std::string runner = leases_.ConditionOf(archive, node_.clock()->Now()).runner;
  if (!IsContinuous(archive) || archive.has_schedule() || runner.empty()) return absl::OkStatus();
  return FailedPrecondition(runner, " adds to ", archive.place(), ". End that command first");
}

absl::StatusOr<v1::CommandResult> BackupFrontend::Commit(v1::ArchiveChange change, const std::string& request_id,
                                                         MonotonicTime deadline) {
  v1::MetadataCommand command;
  command.set_request_id(request_id.empty() ? NewUniqueBytes() : request_id);
  *command.mutable_change_archive() = std::move(change);
  return node_.Commit(std::move(command), deadline);
}

absl::StatusOr<v1::ScheduleBackupResponse> BackupFrontend::Schedule(const v1::ScheduleBackupRequest& request,
                                                                    MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(CheckSchedule(request));
  TERRANE_RETURN_IF_ERROR(node_.Barrier(deadline));
  TERRANE_RETURN_IF_ERROR(node_.CheckLevel(kVersion03Level));
  TERRANE_RETURN_IF_ERROR(CheckNoCommandRuns(RecordOf(request.place())));
  v1::ArchiveChange change;
  change.mutable_schedule()->set_place(request.place());
  *change.mutable_schedule()->mutable_schedule() = request.schedule();
  TERRANE_ASSIGN_OR_RETURN(const v1::CommandResult result, Commit(std::move(change), request.request_id(), deadline));
  leases_.Restart(request.place());
  v1::ScheduleBackupResponse response;
  response.set_id(StrCat(kBackupJobPrefix, result.job()));
  return response;
}

absl::StatusOr<v1::JobInfo> BackupFrontend::Steer(const v1::SteerJobRequest& request, MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(node_.Barrier(deadline));
  v1::ArchiveRecord archive;
  const bool is_repeated = node_.Read([&](const State& state) {
    for (const auto& [place, other] : state.archives()) {
      if (IsContinuous(other) && JobIdOf(other) == request.id()) archive = other;
    }
    return state.ResultOf(request.request_id()).has_value();
  });
  if (!is_repeated) {
    if (!IsContinuous(archive)) return NotFound("no job ", request.id(), " (terrane job list)");
    TERRANE_RETURN_IF_ERROR(CheckNoCommandRuns(archive));
    v1::ArchiveChange change;
    change.mutable_steer()->set_number(archive.number());
    change.mutable_steer()->set_wish(request.wish());
    TERRANE_RETURN_IF_ERROR(Commit(std::move(change), request.request_id(), deadline).status());
    // The operator's next command may need the archive for itself.
    while (request.wish() != v1::RESUME_JOB && leases_.IsHeld(archive.place(), node_.clock()->Now()) &&
           node_.clock()->Now() + kBetweenBackupLeases < deadline && node_.CheckLeader().ok())
      std::this_thread::sleep_for(kBetweenLooksAtALease);
    archive = RecordOf(archive.place());
  }
  v1::JobInfo job = DescribeBackup(archive, leases_.ConditionOf(archive, node_.clock()->Now()), node_.clock()->Wall());
  job.set_id(request.id());
  return job;
}

absl::StatusOr<v1::LeaseBackupResponse> BackupFrontend::Lease(const v1::LeaseBackupRequest& request,
                                                              MonotonicTime deadline) {
  constexpr size_t kLargestRequest = size_t{256} << 10;
  if (request.ByteSizeLong() > kLargestRequest)
    return InvalidArgument("the request has more than ", kLargestRequest, " bytes");
  TERRANE_RETURN_IF_ERROR(node_.Barrier(deadline));
  const Archives archives = node_.Read([](const State& state) { return state.archives(); });
  return leases_.Renew(archives, request, node_.clock()->Now());
}

absl::StatusOr<v1::AskForBackupResponse> BackupFrontend::Ask(const v1::AskForBackupRequest& request,
                                                             MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(node_.Barrier(deadline));
  const v1::ArchiveRecord archive = RecordOf(request.place());
  const BackupLeases::Condition condition = leases_.ConditionOf(archive, node_.clock()->Now());
  const bool is_run_by_command = IsContinuous(archive) && !archive.has_schedule() && condition.writer != 0 &&
                                 (request.writer() == 0 || request.writer() == condition.writer);
  v1::AskForBackupResponse response;
  if (!IsRunByProxies(archive) && !is_run_by_command) return response;
  leases_.Ask(request, node_.clock()->Now());
  *response.mutable_job() = DescribeBackup(archive, condition, node_.clock()->Wall());
  return response;
}

}  // namespace terrane::metadata
