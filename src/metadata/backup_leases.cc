#include "metadata/backup_leases.h"

#include <algorithm>
#include <utility>

#include "common/limits/backup_limits.h"

namespace terrane::metadata {

v1::LeaseBackupResponse BackupLeases::Renew(const Archives& archives, const v1::LeaseBackupRequest& request,
                                            MonotonicTime now) {
  const MutexLock lock(mutex_);
  if (now >= hears_until_) grants_from_ = now + kBetweenBackupLeases * 3 / 2;
  hears_until_ = now + kBackupLease;
  for (auto& [place, lease] : leases_) {
    if (lease.holder == request.runner_id() && !std::ranges::contains(request.work(), place, &Work::place))
      lease.until = std::min(lease.until, now);
  }
  std::erase_if(leases_, [&](const auto& entry) {
    const auto archive = archives.find(entry.first);
    return now >= entry.second.until && (archive == archives.end() || !IsContinuous(archive->second));
  });
  v1::LeaseBackupResponse response;
  for (const auto& [place, archive] : archives) {
    if (!IsContinuous(archive) || (request.is_proxy() ? !IsRunByProxies(archive) : archive.has_schedule())) continue;
    Lease& lease = leases_[place];
    if (!Grant(archive, request, now, &lease)) continue;
    v1::LeaseBackupResponse::Lease& granted = *response.add_leases();
    *granted.mutable_archive() = archive;
    if (now >= lease.wanted_until) continue;
    granted.set_wanted_ms(lease.wanted_ms);
    granted.set_wanted_base_ms(lease.wanted_base_ms);
  }
  return response;
}

bool BackupLeases::Grant(const v1::ArchiveRecord& archive, const v1::LeaseBackupRequest& request, MonotonicTime now,
                         Lease* lease) {
  const uint64_t runner = request.runner_id();
  // A command needs no permission. It has the archive as soon as it has written the manifest.
  if (request.is_proxy() && now < lease->until && lease->holder != runner) return false;
  const auto found = std::ranges::find(request.work(), archive.place(), &Work::place);
  const bool is_running = found != request.work().end();
  const bool must_wait = now < grants_from_ || (lease->quitter == runner && now < lease->quitter_waits_until);
  if (!is_running && (!request.is_proxy() || must_wait)) return false;
  if (std::exchange(lease->must_restart, false) && is_running) return false;
  const Work& work = is_running ? *found : Work::default_instance();
  lease->holder = runner;
  lease->until = work.gives_up() ? now : now + kBackupLease;
  lease->condition.runner = request.runner();
  lease->condition.writer = work.writer();
  lease->condition.progress = work.progress();
  lease->condition.gap = work.gap();
  if (!work.failure().empty()) {
    lease->condition.failure = StrCat(request.runner(), ": ", work.failure());
    lease->failed_at_ms = archive.archived_ms();
  }
  if (!work.gives_up()) return true;
  lease->quitter = runner;
  lease->quitter_waits_until = now + kBackupLease;
  return false;
}

void BackupLeases::Ask(const v1::AskForBackupRequest& request, MonotonicTime now) {
  const MutexLock lock(mutex_);
  Lease& lease = leases_[request.place()];
  if (now >= lease.wanted_until) lease.wanted_ms = lease.wanted_base_ms = 0;
  lease.wanted_ms = std::max(lease.wanted_ms, request.wanted_ms());
  lease.wanted_base_ms = std::max(lease.wanted_base_ms, request.wanted_base_ms());
  lease.wanted_until = now + kBackupLease;
}

BackupLeases::Condition BackupLeases::ConditionOf(const v1::ArchiveRecord& archive, MonotonicTime now) const {
  const MutexLock lock(mutex_);
  const auto found = leases_.find(archive.place());
  if (found == leases_.end()) return {};
  const Lease& lease = found->second;
  Condition condition = now < lease.until && !archive.paused() && IsContinuous(archive) ? lease.condition : Condition();
  condition.failure = lease.failed_at_ms == archive.archived_ms() ? lease.condition.failure : "";
  return condition;
}

bool BackupLeases::IsHeld(const std::string& place, MonotonicTime now) const {
  const MutexLock lock(mutex_);
  const auto found = leases_.find(place);
  return found != leases_.end() && now < found->second.until;
}

void BackupLeases::Restart(const std::string& place) {
  const MutexLock lock(mutex_);
  Lease& lease = leases_[place];
  lease.condition = {};
  lease.must_restart = true;
  lease.quitter = 0;
}

}  // namespace terrane::metadata
