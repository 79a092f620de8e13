#include "backup/scheduled_run.h"

#include <algorithm>
#include <utility>

#include "backup/backup_notes.h"
#include "backup/backup_secret.h"
#include "backup/restore_plan.h"
#include "common/runtime/logging.h"

namespace terrane::tools {
namespace {

constexpr std::chrono::seconds kTimeForScheduledCall(60);
// Shorter than that of a command, because another proxy may reach the store.
constexpr std::chrono::seconds kPatienceWithStore(20);
constexpr std::chrono::milliseconds kAfterAFailedVerification = std::chrono::minutes(10);
constexpr std::string_view kKeyFileSetting = "backup-key-file";

client::CallOptions CallUntilStopOf(const LoopThread& thread) {
  return {.deadline = kTimeForScheduledCall, .cancelled = [&thread] { return thread.stopping(); }};
}

absl::Status CheckGoesOn(const LoopThread& thread) {
  return thread.stopping() ? absl::CancelledError("the proxy no longer runs this backup") : absl::OkStatus();
}

}  // namespace

ScheduledRun::ScheduledRun(client::Client* client, v1::ArchiveRecord archive, std::string key_file)
    : client_(*client), archive_(std::move(archive)), key_file_(std::move(key_file)), rounds_(archive_.place()) {
  thread_.Start([this] {
    LogInfo("backup", "takes a scheduled backup over", {{"place", archive_.place()}});
    const absl::Status end = MakeRounds();
    if (thread_.stopping()) return;
    LogWarn("backup", "a scheduled backup has failed; a proxy will try again",
            {{"place", archive_.place()}, {"status", end}});
    rounds_.GiveUp(end);
  });
}

bool ScheduledRun::Runs(const v1::ArchiveRecord& archive) const {
  return archive.place() == archive_.place() &&
         archive.schedule().SerializeAsString() == archive_.schedule().SerializeAsString();
}

absl::StatusOr<std::unique_ptr<BackupStore>> ScheduledRun::OpenStore() const {
  const v1::BackupSchedule& schedule = archive_.schedule();
  const archive::S3Options s3{.endpoint = schedule.s3_endpoint(),
                              .addressing = schedule.s3_addressing(),
                              .encryption = schedule.s3_encryption(),
                              .kms_key = schedule.s3_kms_key(),
                              .instance_role = schedule.s3_instance_role()};
  if (schedule.encrypted() && key_file_.empty())
    return FailedPrecondition("the backup is encrypted, and this proxy lacks the setting ", kKeyFileSetting);
  TERRANE_ASSIGN_OR_RETURN(
      std::unique_ptr<BackupStore> store,
      archive::OpenBackupStore(archive_.place(), s3, kPatienceWithStore, [this] { return thread_.stopping(); }));
  const absl::StatusOr<v1::BackupArchive> found = PeekAtArchive(*store);
  if (!absl::IsNotFound(found.status())) TERRANE_RETURN_IF_ERROR(found.status());
  // A second archive under the same name would hide that the first one has stopped.
  if (!found.ok() && archive_.content().base() != 0) {
    return FailedPrecondition("the archive is not in ", archive_.place(), ". All proxies must reach the same place. ",
                              "To begin a new archive there, cancel the job and schedule it again");
  }
  if (!schedule.encrypted()) {
    if (!found.ok() || found->wrapped_key().empty()) return store;
    return FailedPrecondition(archive_.place(), " is encrypted; schedule it with --encrypt");
  }
  TERRANE_ASSIGN_OR_RETURN(const std::string secret, SecretInFile(key_file_, kKeyFileSetting));
  TERRANE_RETURN_IF_ERROR(UseSecret(*store, secret));
  return store;
}

absl::Status ScheduledRun::MakeRounds() {
  const v1::BackupSchedule& schedule = archive_.schedule();
  const BackupWishes wishes{.place = archive_.place(),
                            .keep = std::chrono::milliseconds(schedule.keep_ms()),
                            .jobs = {.bytes_per_second = schedule.bytes_per_second()},
                            .every = std::chrono::milliseconds(schedule.every_ms()),
                            .by_schedule = true};
  const Tell tell = [this](const std::string& line) {
    rounds_.SetProgress(line);
    return CheckGoesOn(thread_);
  };
  const auto warn = [this](const std::string& text) {
    LogWarn("backup", "a scheduled backup has a warning", {{"place", archive_.place()}, {"text", text}});
  };
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<BackupStore> store, OpenStore());
  BackupMaker maker(&client_, store.get(), wishes, CallUntilStopOf(thread_), tell, warn);
  TERRANE_RETURN_IF_ERROR(maker.Begin());
  TERRANE_RETURN_IF_ERROR(rounds_.Make(maker).status());
  LoopThread verifier;
  if (schedule.verify_every_ms() > 0)
    verifier.Start([&, writer = maker.writer()] { VerifyNowAndThen(*store, writer, verifier); });
  while (rounds_.Pause(maker, wishes.every, [this] { return thread_.stopping(); })) {
    absl::Status made = rounds_.Make(maker).status();
    // It does not give up at once, because a verification would begin again with the next proxy.
    if (IsPassingBackupError(made)) made = rounds_.Make(maker).status();
    TERRANE_RETURN_IF_ERROR(made);
  }
  return absl::OkStatus();
}

absl::Status ScheduledRun::Verify(BackupStore& store, uint64_t writer, const LoopThread& thread) const {
  const client::CallOptions call = CallUntilStopOf(thread);
  ShardJobs jobs(&client_, &store, writer, {.bytes_per_second = archive_.schedule().bytes_per_second()}, call);
  const CheckFiles check = [&](uint32_t base, v1::CheckFilesRequest request,
                               const auto& checked) -> absl::StatusOr<v1::CheckedFiles> {
    TERRANE_ASSIGN_OR_RETURN(const v1::ListShardsResponse list, client_.ListShards(call));
    std::vector<std::string> shards;
    for (const v1::Shard& shard : list.shards()) shards.push_back(shard.name());
    return jobs.Check(shards, base, std::move(request), checked);
  };
  return VerifyBackupFiles(
             store, [&thread](const std::string&) { return CheckGoesOn(thread); }, check)
      .status();
}

void ScheduledRun::VerifyNowAndThen(BackupStore& store, uint64_t writer, LoopThread& thread) {
  const std::chrono::milliseconds every(archive_.schedule().verify_every_ms());
  const auto first_base = [&store] {
    const v1::BackupArchive archive = PeekAtArchive(store).value_or(v1::BackupArchive());
    return archive.bases().empty() ? 0 : archive.bases(0).number();
  };
  std::string damage = archive_.damage();
  std::chrono::milliseconds pause = std::min(every, WallTime(archive_.verified_ms()) + every - Clock::System()->Wall());
  while (thread.Sleep(std::max(pause, std::chrono::milliseconds(0)))) {
    const uint32_t before = first_base();
    absl::Status status = Verify(store, writer, thread);
    // A round may have removed an old base meanwhile, whose files then seem to be missing.
    const bool is_damaged = absl::IsDataLoss(status) && first_base() == before;
    if (status.ok() || is_damaged) {
      v1::ArchiveNote note;
      note.set_place(archive_.place());
      note.set_by_schedule(true);
      note.set_damage(is_damaged ? TextForCluster(MessageOf(status)) : "");
      if (std::exchange(damage, note.damage()) != note.damage() && is_damaged) {
        LogError("backup", "a backup is damaged, so it gets a new base", {{"status", status}});
        rounds_.WishNewBase();
      }
      status = SendNote(client_, note, CallUntilStopOf(thread));
    }
    pause = status.ok() ? every : std::min(every, kAfterAFailedVerification);
    if (!status.ok() && !thread.stopping())
      LogWarn("backup", "cannot verify a backup; trying again", {{"place", archive_.place()}, {"status", status}});
  }
}

}  // namespace terrane::tools
