#include "backup/scheduled_backups.h"

#include <algorithm>
#include <utility>

#include "backup/scheduled_run.h"
#include "common/base/random.h"
#include "common/limits/backup_limits.h"
#include "common/runtime/logging.h"

namespace terrane::tools {

ScheduledBackups::ScheduledBackups(Options options) : options_(std::move(options)), id_(Random::SystemSeed()) {
  loop_.Start([this] {
    for (bool has_failed = false; loop_.Pause(kBetweenBackupLeases);) {
      if (runs_.empty() && !options_.has_schedule()) continue;
      absl::Status status = RenewLeases();
      // A command that pauses the job waits until the cluster hears that a run has ended.
      if (std::exchange(has_ended_run_, false)) status = RenewLeases();
      if (!std::exchange(has_failed, !status.ok()) && has_failed && !absl::IsCancelled(status))
        LogWarn("backup", "cannot ask for the lease of a backup; trying again", {{"status", status}});
    }
    ReturnLeases();
  });
}

ScheduledBackups::~ScheduledBackups() {
  Stop();
}

void ScheduledBackups::Stop() {
  loop_.Stop();
}

v1::LeaseBackupRequest ScheduledBackups::Report() const {
  v1::LeaseBackupRequest request;
  request.set_runner(name_);
  request.set_runner_id(id_);
  request.set_is_proxy(true);
  for (const auto& [place, run] : runs_) *request.add_work() = run->rounds().work();
  return request;
}

// The runs continue while the metadata service is silent. A proxy that takes a run over ends this one's writes.
absl::Status ScheduledBackups::RenewLeases() {
  if (client_ == nullptr) {
    client::Options connection = options_.connection();
    name_ = "proxy " + connection.proxies.front();
    TERRANE_ASSIGN_OR_RETURN(client_, client::Client::Connect(std::move(connection)));
  }
  v1::LeaseBackupResponse response;
  TERRANE_RETURN_IF_ERROR(client_->Administer(
      Report(), &response, {.deadline = 2 * kBetweenBackupLeases, .cancelled = [this] { return loop_.stopping(); }}));
  has_ended_run_ = 0 < std::erase_if(runs_, [&response](const auto& entry) {
                     return std::ranges::none_of(
                         response.leases(), [&](const auto& lease) { return entry.second->Runs(lease.archive()); });
                   });
  for (const v1::LeaseBackupResponse::Lease& lease : response.leases()) {
    std::unique_ptr<ScheduledRun>& run = runs_[lease.archive().place()];
    if (run == nullptr) run = std::make_unique<ScheduledRun>(client_.get(), lease.archive(), options_.key_file);
    run->rounds().Hear(lease);
  }
  return absl::OkStatus();
}

void ScheduledBackups::ReturnLeases() {
  if (runs_.empty()) return;
  v1::LeaseBackupRequest request = Report();
  for (v1::LeaseBackupRequest::Work& work : *request.mutable_work()) work.set_gives_up(true);
  runs_.clear();
  v1::LeaseBackupResponse response;
  client_->Administer(request, &response, {.deadline = kBetweenBackupLeases}).IgnoreError();  // they also expire
}

}  // namespace terrane::tools
