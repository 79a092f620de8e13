#include "server/mongod/resting_files.h"

#include <algorithm>

#include "common/base/status.h"
#include "common/limits/request_settings.h"
#include "common/runtime/files_at_rest.h"
#include "common/runtime/logging.h"
#include "metadata/state/resharding.h"
#include "server/mongod/newest_routes.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::server::mongod {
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

bool RestingFiles::IsLocked() const {
  return !proxy_.routes->Get()->request_settings().write_locks().empty();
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
  return outcome_.value_or(absl::OkStatus());
}

absl::Status RestingFiles::Run(MonotonicTime limit) {
  absl::Status status;
  TERRANE_RETURN_IF_ERROR(mover_([&] {
    status = AwaitMovesAndBuilds(limit);
    FilesAreAtRest() = status.ok();
    if (status.ok()) status = stores_([this] { AwaitUnlock(); });
    FilesAreAtRest() = false;
  }));
  return status;
}

absl::Status RestingFiles::AwaitMovesAndBuilds(MonotonicTime limit) {
  while (true) {
    TERRANE_ASSIGN_OR_RETURN(const std::string obstacle, WhatChangesFiles(proxy_));
    if (obstacle.empty()) return absl::OkStatus();
    MutexLock lock(mutex_);
    if (changed_.wait_for(lock, kBetweenLooksAtLock,
                          [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return stops_; }) ||
        Clock::System()->Now() >= limit)
      return absl::DeadlineExceededError("fsync has not locked, because " + obstacle);
  }
}

void RestingFiles::AwaitUnlock() {
  MutexLock lock(mutex_);
  rests_ = true;
  outcome_ = absl::OkStatus();
  changed_.notify_all();
  // Any member may lift the lock, and so may `terrane settings`.
  while (!stops_ && IsLocked()) changed_.wait_for(lock, kBetweenLooksAtLock);
  rests_ = false;
}

absl::Status RestingFiles::LiftLocksOfEarlierRun() {
  TERRANE_RETURN_IF_ERROR(AwaitNewestRoutes(proxy_));
  if (!IsLocked()) return absl::OkStatus();
  v1::SetSettingRequest request;
  request.set_name(kWriteLocksSetting);
  v1::SetSettingResponse response;
  TERRANE_RETURN_IF_ERROR(Annotate(AskAdmin(proxy_, request, &response), "cannot lift the lock of fsync"));
  return AwaitNewestRoutes(proxy_);
}

}  // namespace terrane::server::mongod
