#include "server/resting_files.h"

#include <algorithm>
#include <map>

#include "common/base/status.h"
#include "common/runtime/files_at_rest.h"
#include "common/runtime/logging.h"
#include "metadata/state/resharding.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::server {
namespace {

constexpr std::chrono::milliseconds kBetweenLooksAtLock(20);

absl::Status AskAdmin(const proxy::Entrance& proxy, const google::protobuf::Message& request,
                      google::protobuf::Message* response) {
  return proxy.admin->Run(frames::Call(Clock::System()->Now() + proxy.default_deadline), "", request, response);
}

// Empty: nothing.
absl::StatusOr<std::string> WhatChangesFiles(const proxy::Entrance& proxy) {
  v1::StatusResponse cluster;
  TERRANE_RETURN_IF_ERROR(AskAdmin(proxy, v1::StatusRequest(), &cluster));
  if (!cluster.active_migrations().empty()) return "a chunk still moves";
  v1::ListCollectionsResponse all;
  TERRANE_RETURN_IF_ERROR(AskAdmin(proxy, v1::ListCollectionsRequest(), &all));
  for (const v1::CollectionInfo& info : all.collections()) {
    const v1::Collection& one = info.collection();
    if (metadata::IsBeingResharded(one)) return one.name() + " is still being resharded";
    if (std::ranges::count(one.indexes(), v1::Index::BUILDING, &v1::Index::state) > 0)
      return one.name() + " still builds an index";
  }
  return "";
}

std::map<std::filesystem::path, std::filesystem::file_time_type> TimesOfFiles(const std::filesystem::path& directory) {
  std::map<std::filesystem::path, std::filesystem::file_time_type> times;
  std::error_code error;
  std::error_code gone;
  for (std::filesystem::recursive_directory_iterator file(directory, error), end; file != end; file.increment(error))
    times[file->path()] = file->last_write_time(gone);
  return times;
}

// The logs may still write what they have taken before the rest. Later entries do a copy no harm, so this gives up soon.
void AwaitStillFiles(const std::filesystem::path& directory) {
  constexpr std::chrono::milliseconds kStill(200);
  constexpr int kMostLooksAtFiles = 15;
  auto times = TimesOfFiles(directory);
  for (int look = 0; look < kMostLooksAtFiles; ++look) {
    std::this_thread::sleep_for(kStill);
    const auto before = std::exchange(times, TimesOfFiles(directory));
    if (times == before) return;
  }
}

}  // namespace

RestingFiles::~RestingFiles() {
  Stop();
  if (thread_.joinable()) thread_.join();
}

void RestingFiles::Stop() {
  const MutexLock lock(mutex_);
  stops_ = true;
  changed_.notify_all();
}

bool RestingFiles::IsWholeCluster() const {
  v1::StatusResponse cluster;
  return AskAdmin(options_.proxy, v1::StatusRequest(), &cluster).ok() && cluster.nodes_size() == 1 &&
         cluster.shards_size() == 1 && cluster.shards(0).replicas_size() == 1;
}

absl::Status RestingFiles::Begin(MonotonicTime limit) {
  const MutexLock one_at_a_time(begin_mutex_);
  MutexLock lock(mutex_);
  if (rests_) return absl::OkStatus();
  lock.unlock();
  if (thread_.joinable()) thread_.join();
  lock.lock();
  outcome_.reset();
  thread_ = std::thread([this, limit] {
    const absl::Status status = Run(limit);
    const MutexLock ends(mutex_);
    if (outcome_ && !status.ok()) LogWarn("storage", "cannot continue after fsyncLock", {{"status", status}});
    if (!outcome_) outcome_ = status;
    changed_.notify_all();
  });
  changed_.wait(lock, [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return outcome_.has_value(); });
  TERRANE_RETURN_IF_ERROR(outcome_.value_or(absl::OkStatus()));
  lock.unlock();
  if (options_.before_copy) options_.before_copy();
  AwaitStillFiles(options_.directory);
  return absl::OkStatus();
}

void RestingFiles::AwaitEnd() {
  MutexLock lock(mutex_);
  changed_.notify_all();
  while (rests_ && !options_.is_locked()) changed_.wait_for(lock, kBetweenLooksAtLock);
}

absl::Status RestingFiles::Run(MonotonicTime limit) {
  absl::Status status;
  const auto rest = [&] {
    status = AwaitMovesAndBuilds(limit);
    FilesAreAtRest() = status.ok();
    if (status.ok()) status = options_.stores([this] { AwaitUnlock(); });
    FilesAreAtRest() = false;
  };
  if (options_.mover) {
    TERRANE_RETURN_IF_ERROR(options_.mover(rest));
  } else {
    rest();
  }
  return status;
}

absl::Status RestingFiles::AwaitMovesAndBuilds(MonotonicTime limit) {
  while (true) {
    TERRANE_ASSIGN_OR_RETURN(const std::string obstacle, WhatChangesFiles(options_.proxy));
    if (obstacle.empty()) return absl::OkStatus();
    MutexLock lock(mutex_);
    if (changed_.wait_for(lock, kBetweenLooksAtLock,
                          [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return stops_; }) ||
        Clock::System()->Now() >= limit)
      return absl::DeadlineExceededError(obstacle);
  }
}

void RestingFiles::AwaitUnlock() {
  const auto look = [this](bool rests) {
    if (options_.on_look) options_.on_look(rests);
  };
  MutexLock lock(mutex_);
  look(true);
  rests_ = true;
  outcome_ = absl::OkStatus();
  changed_.notify_all();
  for (; !stops_ && options_.is_locked(); changed_.wait_for(lock, kBetweenLooksAtLock)) look(true);
  look(false);
  rests_ = false;
  changed_.notify_all();
}

}  // namespace terrane::server
