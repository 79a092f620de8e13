#include "backup/backup_rounds.h"

#include <algorithm>
#include <thread>

#include "backup/backup_notes.h"

namespace terrane::tools {

absl::StatusOr<MadeBackup> BackupRounds::Make(BackupMaker& maker) {
  {
    const MutexLock lock(mutex_);
    work_.set_writer(maker.writer());
    if (WantsBase()) maker.WishNewBase();
    wishes_base_ = false;
  }
  absl::StatusOr<MadeBackup> made = maker.Make();
  const MutexLock lock(mutex_);
  work_.clear_progress();
  work_.set_gap(maker.gap());
  work_.set_failure(made.ok() ? "" : TextForCluster(MessageOf(made.status())));
  if (made.ok() && made->base) {
    until_ms_ = made->base->until_ms();
    base_ms_ = made->base->from_ms();
  }
  return made;
}

bool BackupRounds::IsAsked() const {
  const MutexLock lock(mutex_);
  // After a failure, the next round would fail at once too.
  return work_.failure().empty() && (wanted_ms_ > until_ms_ || WantsBase());
}

bool BackupRounds::Pause(BackupMaker& maker, std::chrono::milliseconds length,
                         const std::function<bool()>& cancelled) const {
  static constexpr std::chrono::milliseconds kBetweenLooksInAPause(50);
  maker.Pause(length, [&](std::chrono::milliseconds left) {
    for (; left.count() > 0 && !cancelled() && !IsAsked(); left -= kBetweenLooksInAPause)
      std::this_thread::sleep_for(std::min(left, kBetweenLooksInAPause));
    return left.count() <= 0;
  });
  return !cancelled();
}

void BackupRounds::SetProgress(const std::string& line) {
  const MutexLock lock(mutex_);
  work_.set_progress(TextForCluster(line));
}

void BackupRounds::GiveUp(const absl::Status& why) {
  const MutexLock lock(mutex_);
  work_.set_failure(absl::IsCancelled(why) ? "" : TextForCluster(MessageOf(why)));
  work_.set_gives_up(true);
}

void BackupRounds::WishNewBase() {
  const MutexLock lock(mutex_);
  wishes_base_ = true;
}

v1::LeaseBackupRequest::Work BackupRounds::work() const {
  const MutexLock lock(mutex_);
  return work_;
}

void BackupRounds::Hear(const v1::LeaseBackupResponse::Lease& lease) {
  const MutexLock lock(mutex_);
  base_ms_ = std::max(base_ms_, lease.archive().content().base_from_ms());
  wanted_ms_ = lease.wanted_ms();
  wanted_base_ms_ = lease.wanted_base_ms();
}

}  // namespace terrane::tools
