#include "backup/shard_jobs.h"

#include <algorithm>
#include <optional>
#include <thread>
#include <utility>

#include "common/base/random.h"
#include "common/base/units.h"

namespace terrane::tools {
namespace {

constexpr std::chrono::hours kTimeForAJobOfAShard(24 * 7);
constexpr std::chrono::minutes kTimeToSupplyAFile(10);
constexpr std::chrono::minutes kUsualPatienceWithJobs(1);
constexpr std::chrono::milliseconds kBetweenAttemptsOfAJob(200);
// Each try of a store that does not answer costs a shard many seconds.
constexpr std::chrono::minutes kBetweenTriesOfAStore(5);
// That have run for a while, but finished nothing.
constexpr int kMostLongAttempts = 5;
constexpr int kFilesInACheck = 4096;

}  // namespace

bool IsPassingBackupError(const absl::Status& status) {
  return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) || absl::IsAborted(status);
}

v1::BackupJob ShardJobs::NewJob(const std::string& shard, uint32_t base) {
  v1::BackupJob job;
  job.set_shard(shard);
  job.set_id(Random::SystemSeed());
  job.set_base(base);
  job.set_writer(writer_);
  job.set_file_credentials(store_.seal().file_key());
  job.set_bytes_per_second(wishes_.bytes_per_second);
  const MutexLock lock(mutex_);
  const Known& known = shards_[shard];
  job.set_failures(known.failures);
  if (!wishes_.through_command && Clock::System()->Now() >= known.unreachable_until)
    *job.mutable_place() = store_.Describe();
  return job;
}

void ShardJobs::NoteUnreachable(const v1::BackupJob& job, const std::string& why) {
  // It is usual that only the command sees a directory.
  if (job.place().bucket().empty()) return;
  const MutexLock lock(mutex_);
  const MonotonicTime before =
      std::exchange(shards_[job.shard()].unreachable_until, Clock::System()->Now() + kBetweenTriesOfAStore);
  if (before == MonotonicTime(0))
    warnings_.push_back(StrCat("the files of shard ", job.shard(), " pass through this command: ", why));
}

absl::Status ShardJobs::Relay(const v1::BackupJob& job, const v1::JobNews& news) {
  const std::string folder = archive::FolderOfNumber(job.base());
  const std::string& name = news.wanted().empty() ? news.name() : news.wanted();
  if (!name.starts_with(folder) || !archive::IsNameOfShardFile(std::string_view(name).substr(folder.size())))
    return Internal("shard ", job.shard(), " has named a file that is none of its own");
  if (news.wanted().empty()) {
    relayed_bytes_ += std::ssize(news.content());
    return store_.Write(name, news.content());
  }
  absl::StatusOr<std::string> content = store_.ReadAll(name);
  if (absl::IsNotFound(content.status())) return DataLoss("the backup is incomplete: ", MessageOf(content.status()));
  TERRANE_RETURN_IF_ERROR(content.status());
  relayed_bytes_ += std::ssize(*content);
  v1::SupplyFileRequest supply;
  v1::SupplyFileResponse supplied;
  supply.set_shard(job.shard());
  supply.set_job(job.id());
  supply.set_name(name);
  supply.set_content(*std::move(content));
  absl::Status status = client_.Administer(
      supply, &supplied, {.deadline = kTimeToSupplyAFile, .cancelled = call_.cancelled}, /*once=*/true);
  return absl::IsNotFound(status) ? Unavailable(MessageOf(status)) : status;
}

absl::Status ShardJobs::Follow(const google::protobuf::Message& request, const v1::BackupJob& job, const Take& take) {
  v1::JobNews news;
  const auto handle = [&]() -> absl::Status {
    if (!news.unreachable().empty()) NoteUnreachable(job, news.unreachable());
    if (!news.name().empty() || !news.wanted().empty()) TERRANE_RETURN_IF_ERROR(Relay(job, news));
    return take(news);
  };
  absl::Status status =
      client_.ReadStream(request, &news, handle, {.deadline = kTimeForAJobOfAShard, .cancelled = call_.cancelled});
  // A proxy that stops cancels its calls.
  if (absl::IsCancelled(status) && !(call_.cancelled && call_.cancelled())) status = Unavailable(MessageOf(status));
  if (!absl::IsUnavailable(status)) return status;
  // This renews the keys of S3, if they have expired.
  store_.Read(kManifestName, 0, 1).IgnoreError();
  const MutexLock lock(mutex_);
  ++shards_[job.shard()].failures;
  return status;
}

absl::Status ShardJobs::Repeat(const std::function<absl::Status(bool*)>& attempt) const {
  const std::chrono::milliseconds patience = call_.deadline.value_or(kUsualPatienceWithJobs);
  std::optional<MonotonicTime> failing_since;
  for (int long_attempts = 0;;) {
    bool advanced = false;
    const MonotonicTime began = Clock::System()->Now();
    absl::Status status = attempt(&advanced);
    if (!IsPassingBackupError(status)) return status;
    const MonotonicTime now = Clock::System()->Now();
    if (advanced) long_attempts = 0;
    const bool has_worked = now - began > 2 * patience && ++long_attempts <= kMostLongAttempts;
    if (advanced || has_worked || !failing_since) failing_since = now;
    if (now - *failing_since > patience) return status;
    if (call_.cancelled && call_.cancelled()) return absl::CancelledError("interrupted");
    std::this_thread::sleep_for(kBetweenAttemptsOfAJob);
  }
}

absl::StatusOr<v1::CheckedFiles> ShardJobs::CheckPart(const std::string& shard, uint32_t base,
                                                      const v1::CheckFilesRequest& part,
                                                      const std::function<absl::Status(int64_t)>& checked) {
  std::optional<v1::CheckedFiles> result;
  const auto take = [&](v1::JobNews& news) {
    if (news.has_checked()) result = std::move(*news.mutable_checked());
    return checked(news.bytes());
  };
  if (!wishes_.through_command) TERRANE_RETURN_IF_ERROR(Repeat([&](bool*) { return Run(shard, base, part, take); }));
  if (result) return *std::move(result);
  for (const v1::ShardFile& file : part.document_files()) relayed_bytes_ += file.stored_bytes();
  for (const v1::ShardFile& file : part.change_files()) relayed_bytes_ += file.stored_bytes();
  archive::StoredShardFiles files(&store_, base);
  return archive::CheckShardFiles(files, part, /*threads=*/2, checked);
}

absl::StatusOr<v1::CheckedFiles> ShardJobs::Check(const std::vector<std::string>& shards, uint32_t base,
                                                  v1::CheckFilesRequest request,
                                                  const std::function<absl::Status(int64_t)>& checked) {
  google::protobuf::RepeatedPtrField<v1::ShardFile> documents, changes;
  documents.Swap(request.mutable_document_files());
  changes.Swap(request.mutable_change_files());
  std::vector<std::vector<v1::CheckFilesRequest>> parts(shards.size());
  std::vector<int64_t> bytes(shards.size());
  const auto part_for = [&](const v1::ShardFile& file) -> v1::CheckFilesRequest& {
    const auto shard = static_cast<size_t>(std::ranges::min_element(bytes) - bytes.begin());
    bytes[shard] += file.stored_bytes();
    std::vector<v1::CheckFilesRequest>& own = parts[shard];
    if (own.empty() || own.back().document_files_size() + own.back().change_files_size() == kFilesInACheck)
      own.emplace_back();
    return own.back();
  };
  for (v1::ShardFile& file : documents) part_for(file).mutable_document_files()->Add(std::move(file));
  for (v1::ShardFile& file : changes) part_for(file).mutable_change_files()->Add(std::move(file));
  struct {
    Mutex mutex;
    v1::CheckedFiles files ABSL_GUARDED_BY(mutex);
  } total;
  TERRANE_RETURN_IF_ERROR(RunJobs(shards.size(), shards.size(), [&](size_t shard) -> absl::Status {
    for (v1::CheckFilesRequest& planned : parts[shard]) {
      v1::CheckFilesRequest part = std::move(planned);
      if (!part.change_files().empty()) part.MergeFrom(request);
      TERRANE_ASSIGN_OR_RETURN(const v1::CheckedFiles result, CheckPart(shards[shard], base, part, checked));
      const MutexLock lock(total.mutex);
      archive::AddCheckedFiles(result, &total.files);
    }
    return absl::OkStatus();
  }));
  const MutexLock lock(total.mutex);
  return std::move(total.files);
}

std::string ShardJobs::Detour() const {
  return relayed_bytes_ == 0 ? "" : StrCat(" (", FormatBytes(relayed_bytes_), " through this command)");
}

std::vector<std::string> ShardJobs::TakeWarnings() {
  const MutexLock lock(mutex_);
  return std::exchange(warnings_, {});
}

}  // namespace terrane::tools
