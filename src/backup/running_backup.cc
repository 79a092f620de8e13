#include "backup/running_backup.h"

#include <unistd.h>

#include <array>
#include <climits>
#include <thread>

#include "backup/base_recorder.h"
#include "common/base/random.h"
#include "common/limits/backup_limits.h"

namespace terrane::tools {
namespace {

std::string NameOfThisCommand() {
  std::array<char, HOST_NAME_MAX + 1> host{};
  gethostname(host.data(), host.size() - 1);
  return StrCat("process ", getpid(), " on ", host.data());
}

MadeBackup AddedSince(const v1::ArchiveRecord::Content& before, const v1::ArchiveRecord::Content& now) {
  v1::ArchivedBase base;
  base.set_number(now.base());
  base.set_from_ms(now.base_from_ms());
  base.set_until_ms(now.until_ms());
  MadeBackup made;
  made.base = base;
  made.changes = now.base_changes() - (before.base() == now.base() ? before.base_changes() : 0);
  return made;
}

absl::Status AskAboutPlace(client::Client& client, const v1::AskForBackupRequest& request,
                           const client::CallOptions& call, std::optional<v1::JobInfo>* job) {
  v1::AskForBackupResponse response;
  TERRANE_RETURN_IF_ERROR(client.Administer(request, &response, call));
  job->reset();
  if (response.has_job()) *job = response.job();
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::optional<v1::JobInfo>> FindRunningBackup(client::Client& client, const BackupStore& store,
                                                             const std::string& place,
                                                             const client::CallOptions& call) {
  v1::AskForBackupRequest request;
  request.set_place(place);
  std::optional<v1::JobInfo> job;
  const absl::Status asked = AskAboutPlace(client, request, call, &job);
  // The backup itself has better advice about a missing right.
  if (absl::IsUnimplemented(asked) || absl::IsPermissionDenied(asked)) return std::nullopt;
  TERRANE_RETURN_IF_ERROR(asked);
  if (!job || job->archive().has_schedule()) return job;
  // The other command may have a directory of the same name on its own machine.
  const absl::StatusOr<v1::BackupArchive> archive = PeekAtArchive(store);
  if (!archive.ok()) return std::nullopt;
  request.set_writer(archive->writer());
  TERRANE_RETURN_IF_ERROR(AskAboutPlace(client, request, call, &job));
  return job;
}

absl::StatusOr<std::optional<MadeBackup>> AskRunningBackup(client::Client& client, const v1::JobInfo& job,
                                                           bool new_base, const client::CallOptions& call,
                                                           const Tell& tell) {
  constexpr std::chrono::milliseconds kBetweenQuestionsForARound(100);
  TERRANE_ASSIGN_OR_RETURN(const v1::ReadChangesResponse now, OpenChanges(client, call));
  v1::AskForBackupRequest request;
  request.set_place(job.archive().place());
  request.set_wanted_ms(WallOfHybrid(now.complete_time()).count() + 1);
  if (new_base) request.set_wanted_base_ms(request.wanted_ms());
  for (MonotonicTime sound_at = Clock::System()->Now();; std::this_thread::sleep_for(kBetweenQuestionsForARound)) {
    std::optional<v1::JobInfo> asked;
    TERRANE_RETURN_IF_ERROR(AskAboutPlace(client, request, call, &asked));
    if (!asked) return std::nullopt;
    const v1::ArchiveRecord::Content& content = asked->archive().content();
    if (content.until_ms() >= request.wanted_ms() && content.base_from_ms() >= request.wanted_base_ms())
      return AddedSince(job.archive().content(), content);
    const bool is_stuck = asked->is_failing() || asked->runner().empty();
    if (!is_stuck) sound_at = Clock::System()->Now();
    if (call.deadline && Clock::System()->Now() - sound_at > *call.deadline)
      return Unavailable("job ", asked->id(), " adds to this backup, and does not advance: ", asked->reason());
    TERRANE_RETURN_IF_ERROR(
        tell(StrCat("waiting for job ", asked->id(), ": ", is_stuck ? asked->reason() : asked->progress())));
  }
}

CommandLease::CommandLease(client::Client* client, BackupRounds* rounds)
    : client_(*client), rounds_(*rounds), id_(Random::SystemSeed()), loop_(kBetweenBackupLeases, [this] { Renew(); }) {}

CommandLease::~CommandLease() {
  loop_.Stop();
  rounds_.GiveUp(absl::CancelledError("the command ends"));
  Renew();
}

void CommandLease::Renew() {
  v1::LeaseBackupRequest request;
  request.set_runner(NameOfThisCommand());
  request.set_runner_id(id_);
  *request.add_work() = rounds_.work();
  v1::LeaseBackupResponse response;
  // The rounds report what is wrong with the cluster.
  if (!client_.Administer(request, &response, {.deadline = kBetweenBackupLeases}).ok()) return;
  for (const v1::LeaseBackupResponse::Lease& lease : response.leases()) rounds_.Hear(lease);
}

}  // namespace terrane::tools
