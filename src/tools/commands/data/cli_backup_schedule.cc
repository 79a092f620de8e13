#include "tools/commands/data/cli_backup_schedule.h"

#include <filesystem>

#include "cluster/workload/filter_shape.h"
#include "common/base/units.h"
#include "common/base/utf8.h"
#include "common/limits/backup_limits.h"
#include "common/runtime/process.h"
#include "tools/commands/moves/cli_job.h"

namespace terrane::tools {
namespace {

constexpr size_t kLongestNameOfAPlace = 2000;

constexpr std::chrono::milliseconds kUsualVerificationPause = std::chrono::days(7);

// What is not given stays as it is in an existing schedule.
struct ScheduleOptions {
  std::string place;
  archive::S3Options s3;
  std::optional<std::chrono::milliseconds> keep;
  std::optional<std::chrono::milliseconds> every;
  std::optional<std::chrono::milliseconds> verify_every;
  int64_t bytes_per_second = -1;
  bool encrypt = false;
  Wait wait;
};

absl::StatusOr<std::string> PlaceOfSchedule(const std::string& place) {
  if (!place.starts_with("s3://") && (place.empty() || place.starts_with("s3:") || place.contains("://")))
    return InvalidArgument("the place of the backup is '", place, "'; expected a directory or s3://BUCKET/PREFIX");
  // The name is the only thing that the proxies get.
  std::string name = NameOfBackupPlace(place);
  if (IsUtf8(place) && name.size() <= kLongestNameOfAPlace) return name;
  return InvalidArgument("the place of a schedule must be UTF-8 of at most 2,000 bytes");
}

absl::StatusOr<std::optional<v1::BackupSchedule>> PresentSchedule(Cli& cli, client::Client& client,
                                                                  const std::string& place) {
  v1::ListJobsResponse list;
  TERRANE_RETURN_IF_ERROR(client.Administer(v1::ListJobsRequest(), &list, cli.Call()));
  for (const v1::JobInfo& job : list.jobs()) {
    if (job.archive().place() == place && job.archive().has_schedule()) return job.archive().schedule();
  }
  return std::nullopt;
}

absl::StatusOr<v1::BackupSchedule> WantedSchedule(const ScheduleOptions& options,
                                                  const std::optional<v1::BackupSchedule>& present) {
  if (!present && !options.keep) return InvalidArgument("a new schedule needs --keep, such as --keep 7d");
  v1::BackupSchedule schedule;
  schedule.set_every_ms(kUsualBackupPause.count());
  schedule.set_verify_every_ms(kUsualVerificationPause.count());
  if (present) schedule = *present;
  if (options.every) schedule.set_every_ms(options.every->count());
  if (options.keep) schedule.set_keep_ms(options.keep->count());
  if (options.verify_every) schedule.set_verify_every_ms(options.verify_every->count());
  if (options.bytes_per_second >= 0) schedule.set_bytes_per_second(options.bytes_per_second);
  v1::BackupSchedule given;
  given.set_encrypted(options.encrypt);
  given.set_s3_endpoint(options.s3.endpoint);
  given.set_s3_addressing(options.s3.addressing);
  given.set_s3_encryption(options.s3.encryption);
  given.set_s3_kms_key(options.s3.kms_key);
  given.set_s3_instance_role(options.s3.instance_role);
  schedule.MergeFrom(given);
  return schedule;
}

absl::StatusOr<std::string> SendSchedule(Cli& cli, client::Client& client, const std::string& place,
                                         const v1::BackupSchedule& schedule) {
  v1::ScheduleBackupRequest request;
  request.set_place(place);
  *request.mutable_schedule() = schedule;
  v1::ScheduleBackupResponse response;
  TERRANE_RETURN_IF_ERROR(client.Administer(request, &response, cli.Call()));
  return response.id();
}

absl::StatusOr<int> ScheduleBackups(Cli& cli, const ScheduleOptions& options) {
  constexpr std::chrono::seconds kTimeToBeginABackup(90);  // longer than a proxy waits for a shard
  TERRANE_ASSIGN_OR_RETURN(const std::string place, PlaceOfSchedule(options.place));
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const std::optional<v1::BackupSchedule> before, PresentSchedule(cli, *client, place));
  TERRANE_ASSIGN_OR_RETURN(const v1::BackupSchedule wanted, WantedSchedule(options, before));
  TERRANE_ASSIGN_OR_RETURN(const std::string id, SendSchedule(cli, *client, place, wanted));
  const auto has_tried = [](const v1::JobInfo& job) { return job.is_failing() || !job.runner().empty(); };
  TERRANE_ASSIGN_OR_RETURN(const v1::JobInfo job,
                           AwaitJob(cli, *client, id, {.wanted = true, .limit = kTimeToBeginABackup}, has_tried));
  if (job.is_failing() && before) {
    TERRANE_RETURN_IF_ERROR(SendSchedule(cli, *client, place, *before).status());
    return FailedPrecondition(job.reason(), ". The schedule keeps its earlier options");
  }
  if (job.is_failing()) {
    v1::SteerJobRequest cancel;
    cancel.set_id(id);
    cancel.set_wish(v1::CANCEL_JOB);
    v1::JobInfo cancelled;
    TERRANE_RETURN_IF_ERROR(client->Administer(cancel, &cancelled, cli.Call()));
    return FailedPrecondition(job.reason(), ". Nothing is scheduled");
  }
  if (options.wait.wanted) return WatchJob(cli, *client, id, options.wait);
  PrintJob(cli, job);
  return kExitOk;
}

}  // namespace

std::string NameOfBackupPlace(const std::string& place) {
  std::string name = place;
  if (!place.starts_with("s3://")) {
    std::error_code ignored;
    const std::filesystem::path path = std::filesystem::absolute(place, ignored);
    // Behind a symbolic link, ".." is not the folder before it.
    name = place.contains("..") ? std::filesystem::weakly_canonical(path, ignored) : path.lexically_normal();
  }
  if (name.size() > 1 && name.ends_with('/')) name.pop_back();
  return workload::Excerpt(name, kLongestNameOfAPlace);
}

void AddS3Options(Command& command, archive::S3Options* s3) {
  command.Add("--s3-endpoint", &s3->endpoint, "Address of the S3 store (default: AWS_ENDPOINT_URL)").Type("URL");
  command.Add("--s3-addressing", &s3->addressing, "path, or virtual for the bucket in the host name").Type("STYLE");
  command.Add("--s3-instance-role", &s3->instance_role, "Without other keys, use the role of this EC2 instance");
}

void AddS3WriteOptions(Command& command, archive::S3Options* s3) {
  command.Add("--s3-encryption", &s3->encryption, "The store encrypts new files: AES256, aws:kms or aws:kms:dsse")
      .Type("KIND");
  command.Add("--s3-kms-key", &s3->kms_key, "The store encrypts them with this key of KMS").Type("ID");
}

void AddBackupRate(Command& command, int64_t* bytes_per_second) {
  command.Add("--max-rate", "SIZE", "Each shard stores or fetches at most so much in a second, such as 100MB",
              [bytes_per_second](const std::string& text) -> absl::Status {
                TERRANE_ASSIGN_OR_RETURN(*bytes_per_second, ParseBytes(text));
                return absl::OkStatus();
              });
}

void AddBackupSchedule(Command& group, Cli& cli) {
  const auto options = std::make_shared<ScheduleOptions>();
  Command& command = AddCommand(group, cli, "schedule", "Let the cluster back itself up, until the job is cancelled",
                                options, ScheduleBackups);
  command.Example("terrane backup schedule s3://backups/shop --keep 7d");
  command.Add("folder", &options->place, "s3://BUCKET/PREFIX, or a directory that all proxies share").Required();
  command.Add("--keep", &options->keep, "Keep the moments of this time; a new schedule needs it");
  command.Add("--every", &options->every, "Pause between two rounds (default 10s)");
  command.Add("--verify-every", &options->verify_every, "Read all files this often (default 7d); 0: never");
  command.Add("--encrypt", &options->encrypt, "Encrypt with the key in the proxies' setting backup-key-file");
  command.Add("--wait", &options->wait, "Wait until the first base is complete");
  AddBackupRate(command, &options->bytes_per_second);
  AddS3Options(command, &options->s3);
  AddS3WriteOptions(command, &options->s3);
}

}  // namespace terrane::tools
