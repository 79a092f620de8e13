#include "shard/server/upkeep.h"

#include <mutex>
#include <optional>
#include <utility>

#include "common/limits/expiry_schedule.h"
#include "shard/jobs/compactor.h"
#include "shard/write/write_brake.h"

namespace terrane::shard {
namespace {

constexpr std::chrono::seconds kExpiryPerRound{2};
constexpr std::chrono::seconds kRetentionInterval{5};

}  // namespace

void Upkeep::Start(ShardHost* host, SegmentFiles* files, const Attendance* attendance, RetentionOptions retention) {
  host_ = host;
  files_ = files;
  attendance_ = attendance;
  retention_ = std::make_unique<Retention>(&host_->core(), std::move(retention));
  expiry_ = std::make_unique<Expiry>(&host_->core(), &host_->writes());
  const auto compactor = std::make_shared<Compactor>(&host_->core(), [this] { return Pauses(); });
  compaction_loop_ = std::make_unique<Periodic>(Compactor::kInterval, [this, compactor] {
    if (const std::shared_lock lock(running_, std::try_to_lock); lock && !Pauses()) compactor->Run();
  });
  brake_loop_ = std::make_unique<Periodic>(WriteBrake::kInterval, [this] {
    host_->core().brake->Update(host_->store().Statistics(), Clock::System()->Now());
  });
  retention_loop_ = std::make_unique<Periodic>(ExpirySchedule::kShortestPause, [this] { ExpireAndTrim(); });
}

void Upkeep::Stop() {
  // A compaction may wait for a flush that has no room.
  if (host_->store().Disk().value_or(storage::DiskUsage()).IsFull()) host_->store().Interrupt();
  retention_loop_->Stop();
  compaction_loop_->Stop();
  brake_loop_->Stop();
}

absl::Status Upkeep::WhileFilesRest(const std::function<void()>& wait) {
  ++rests_;
  const std::lock_guard lock(running_);
  absl::Status status = host_->store().WhileFilesRest(wait);
  --rests_;
  return status;
}

bool Upkeep::WritesAreLocked() const {
  return attendance_->WritesAreLocked() || host_->proposer().WritesAreLocked();
}

void Upkeep::ExpireAndTrim() {
  const std::shared_lock lock(running_, std::try_to_lock);
  if (!lock) return;
  ExpireDocuments();
  if (Clock::System()->Now() < trimmed_at_ + kRetentionInterval && !host_->core().sessions->HasEnded()) return;
  for (bool has_more = true; has_more && !Pauses();) {
    retention_->TrimOplog();
    has_more = ExpireRetries();
    ExpireDocuments();
    files_->Tidy();
    host_->applier().kept_views().Expire();
  }
  trimmed_at_ = Clock::System()->Now();
}

bool Upkeep::ExpireRetries() {
  const MonotonicTime end = Clock::System()->Now() + kExpiryPerRound;
  do {
    const std::optional<WallTime> now = attendance_->TrustedWall();
    if (!now || WritesAreLocked()) return false;
    retention_->ExpireRetries(*now);
  } while (retention_->HasMoreToExpire() && Clock::System()->Now() < end && !Pauses());
  return retention_->HasMoreToExpire();
}

void Upkeep::ExpireDocuments() {
  const ExpirySchedule& schedule = ExpirySchedule::OfProcess();
  if (!schedule.enabled || Clock::System()->Now() < expired_at_ + schedule.pause.load()) return;
  if (const std::optional<WallTime> now = attendance_->TrustedWall())
    expiry_->Run(*now, [this] { return Pauses() || WritesAreLocked(); });
  expired_at_ = Clock::System()->Now();
}

}  // namespace terrane::shard
