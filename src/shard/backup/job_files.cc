#include "shard/backup/job_files.h"

#include <google/protobuf/util/json_util.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <thread>

#include "absl/strings/str_format.h"
#include "common/base/crc32c.h"
#include "common/base/status.h"
#include "common/base/utf8.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

constexpr std::chrono::milliseconds kBetweenLooksAtTheCommand(50);
// After that the command takes over, with the patience that its operator has chosen.
constexpr std::chrono::seconds kPatienceWithTheStore(10);
// A job that has rested may catch up for this long.
constexpr std::chrono::seconds kLongestBurst(1);
constexpr size_t kLargestShardFile = size_t{64} << 20;

}  // namespace

absl::StatusOr<std::string> SuppliedFiles::Ask(uint64_t job, const std::string& name, const JobLink& link) {
  MutexLock lock(mutex_);
  const auto wanted = wanted_.emplace(std::pair(job, name), std::nullopt);
  lock.unlock();
  v1::JobNews news;
  news.set_wanted(name);
  const bool is_asked = link.tell(std::move(news));
  lock.lock();
  while (is_asked && !wanted->second && !link.cancelled()) supplied_.wait_for(lock, kBetweenLooksAtTheCommand);
  std::optional<std::string> content = std::move(wanted_.extract(wanted).mapped());
  if (!content) return absl::CancelledError("the command has gone");
  return *std::move(content);
}

absl::Status SuppliedFiles::Supply(const v1::SupplyFileRequest& file) {
  const MutexLock lock(mutex_);
  for (auto [wanted, end] = wanted_.equal_range({file.job(), file.name()}); wanted != end; ++wanted) {
    if (wanted->second) continue;
    wanted->second = file.content();
    supplied_.notify_all();
    return absl::OkStatus();
  }
  return NotFound("no job waits for this file");
}

absl::Status JobFiles::Tell(v1::JobNews news) const {
  return link_.tell(std::move(news)) ? absl::OkStatus() : absl::CancelledError("the command has gone");
}

absl::Status JobFiles::TellProgress(int64_t bytes) const {
  v1::JobNews news;
  news.set_bytes(bytes);
  return Tell(std::move(news));
}

absl::Status JobFiles::CheckWanted() const {
  return link_.cancelled() ? absl::CancelledError("the command has gone") : absl::OkStatus();
}

// The same path may lead elsewhere on this machine. And who may make backups must not make a server write to any directory.
absl::Status JobFiles::OpenStore() {
  constexpr size_t kLargestManifest = size_t{16} << 20;
  TERRANE_ASSIGN_OR_RETURN(store_, archive::OpenDescribedStore(job_.place(), kPatienceWithTheStore, link_.cancelled));
  const std::string path = store_->PathOf(archive::kManifestName);
  const bool is_directory = job_.place().bucket().empty();
  struct stat file {};
  // Only the owner of a file can read it, and the command has to.
  if (is_directory &&
      (stat(path.c_str(), &file) != 0 || !S_ISREG(file.st_mode) || (use_ == Use::kWrite && file.st_uid != geteuid())))
    return FailedPrecondition("it does not see ", path, " as a file of its own user");
  TERRANE_ASSIGN_OR_RETURN(const std::string json, store_->Read(archive::kManifestName, 0, kLargestManifest));
  v1::BackupArchive manifest;
  google::protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;
  if (!google::protobuf::util::JsonStringToMessage(json, &manifest, options).ok() || manifest.writer() == 0 ||
      manifest.writer() != job_.writer())
    return FailedPrecondition("it finds another archive in ", store_->PathOf(""));
  return absl::OkStatus();
}

archive::BackupStore* JobFiles::Store() {
  std::call_once(opened_, [this] {
    if (const absl::Status opened = OpenStore(); !opened.ok()) GiveUpStore(opened);
  });
  return is_unreachable() ? nullptr : store_.get();
}

void JobFiles::GiveUpStore(const absl::Status& why) {
  {
    const MutexLock lock(mutex_);
    if (std::exchange(is_unreachable_, true)) return;
  }
  v1::JobNews news;
  news.set_unreachable(EscapeBrokenUtf8(std::string(MessageOf(why))));
  Tell(std::move(news)).IgnoreError();
}

// The keys of S3 may have expired. The next job gets new ones, and the rest of a shard need not pass through the command.
absl::Status JobFiles::NoteUseOfStore(const absl::Status& outcome) {
  if (outcome.ok()) {
    has_used_store_ = true;
  } else if (has_used_store_ && !job_.place().bucket().empty() && !absl::IsNotFound(outcome)) {
    return Unavailable(MessageOf(outcome));
  } else {
    GiveUpStore(outcome);
  }
  return absl::OkStatus();
}

bool JobFiles::is_unreachable() const {
  const MutexLock lock(mutex_);
  return is_unreachable_;
}

absl::Status JobFiles::KeepToRate(size_t bytes) {
  if (job_.bytes_per_second() <= 0) return CheckWanted();
  const std::chrono::duration<double> cost(static_cast<double>(bytes) / static_cast<double>(job_.bytes_per_second()));
  MutexLock lock(mutex_);
  paid_until_ = std::max(paid_until_, Clock::System()->Now() - kLongestBurst) +
                std::chrono::duration_cast<std::chrono::nanoseconds>(cost);
  const MonotonicTime end = paid_until_;
  lock.unlock();
  for (MonotonicTime now = Clock::System()->Now(); now < end && !link_.cancelled(); now = Clock::System()->Now())
    std::this_thread::sleep_for(std::min<std::chrono::nanoseconds>(end - now, kBetweenLooksAtTheCommand));
  return CheckWanted();
}

absl::Status JobFiles::Write(std::string_view stem, std::string_view content, v1::ShardFile* file) {
  {
    const MutexLock lock(mutex_);
    file->set_name(absl::StrFormat("%s%016x-%d.zst", std::string(stem), job_.id(), ++files_));
  }
  const std::string name = folder() + file->name();
  TERRANE_ASSIGN_OR_RETURN(std::string stored, seal().Close(name, content));
  file->set_bytes(std::ssize(content));
  file->set_stored_bytes(std::ssize(stored));
  file->set_crc32c(Crc32c(stored));
  TERRANE_RETURN_IF_ERROR(KeepToRate(stored.size()));
  if (archive::BackupStore* const store = Store()) {
    const absl::Status written = store->Write(name, stored);
    TERRANE_RETURN_IF_ERROR(NoteUseOfStore(written));
    if (written.ok()) return TellProgress(file->bytes());
  }
  v1::JobNews news;
  news.set_bytes(file->bytes());
  news.set_name(name);
  news.set_content(std::move(stored));
  return Tell(std::move(news));
}

absl::StatusOr<std::string> JobFiles::Fetch(const std::string& name) {
  absl::StatusOr<std::string> stored = Unavailable("this shard cannot use the place of the backup");
  if (const archive::BackupStore* const store = Store()) {
    stored = store->Read(name, 0, kLargestShardFile);
    TERRANE_RETURN_IF_ERROR(NoteUseOfStore(stored.status()));
  }
  if (!stored.ok() && use_ == Use::kRead) stored = supplied_.Ask(job_.id(), name, link_);
  if (stored.ok()) TERRANE_RETURN_IF_ERROR(KeepToRate(stored->size()));
  return stored;
}

std::string JobFiles::PathOf(const std::string& name) const {
  return store_ != nullptr ? store_->PathOf(name) : name;
}

}  // namespace terrane::shard
