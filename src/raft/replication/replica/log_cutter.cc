#include "raft/replication/replica/log_cutter.h"

#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "common/runtime/files_at_rest.h"
#include "common/runtime/logging.h"
#include "raft/replication/log_allowance.h"
#include "raft/replication/replica/refusals.h"

namespace terrane::replication {
namespace {

// Writes wait while segments are removed, so a long log shrinks in steps.
constexpr size_t kSegmentsOfACut = 16;
constexpr std::chrono::milliseconds kBetweenCuts{100};
constexpr std::chrono::seconds kBetweenExtraFlushes{5};
constexpr uint64_t kLongReplay = 1000;  // entries

}  // namespace

LogCutter::LogCutter(SharedCore* shared, StateMachine* machine, const DiskGauge* disk, StateHealth* health,
                     CoreDriver* driver, StateRepair* repair, ApplyThread* apply, LogWriter* writer)
    : ReplicaPart(shared),
      machine_(machine),
      disk_(*disk),
      health_(*health),
      driver_(*driver),
      repair_(*repair),
      apply_(*apply),
      writer_(*writer) {
  if (core_.applied().value() + kLongReplay <= core_.last_index().value()) replay_end_ = core_.last_index();
}

CutWish LogCutter::UsualCutLocked() const {
  CutWish wish{.durable = durable_, .keep_bytes = options_.keep_bytes / 2, .most_segments = kSegmentsOfACut};
  const std::optional<DiskSpace> space = disk_.Space();
  if (health_.level() >= kVersion02Level && space) {
    wish.needed = core_.Needed();
    wish.needed_bytes =
        LogAllowance(options_.keep_for_members_bytes, writer_.file_bytes(), *space, disk_.Reserve(*space));
    return wish;
  }
  const bool fetches = std::ranges::any_of(core_.peers(), [this](const raft::PeerStatus& peer) {
    return peer.state == raft::ProgressState::kSnapshot && Now() - peer.heard_at < 4 * options_.timeouts.election_max;
  });
  wish.needed_bytes = fetches ? options_.keep_for_fetch_bytes : 0;
  return wish;
}

bool LogCutter::FlushIsDueLocked() const {
  if (cutting_ || !core_.HasState() || FilesAreAtRest()) return false;
  // Otherwise each further crash would bring a longer replay.
  if (replay_end_ && core_.applied() >= *replay_end_) return true;
  if (writer_.file_bytes() < options_.keep_bytes) return false;
  if (writer_.bytes_begun() >= next_flush_bytes_) return true;
  // The log does not grow, but more of it could go: a member has caught up, or this replica has.
  if (Now() < next_flush_ || durable_ >= core_.applied()) return false;
  const CutWish wish = UsualCutLocked();
  return durable_ < wish.needed || writer_.file_bytes() > wish.needed_bytes;
}

void LogCutter::MaintainLocked(MonotonicTime now) {
  if (cutting_ || now < next_cut_ || writer_.file_bytes() < options_.keep_bytes || FilesAreAtRest()) return;
  next_cut_ = now + kBetweenCuts;
  if (core_.applied() == core_.commit() && FlushIsDueLocked()) return apply_.PushTask([this] { FlushIfDue(); });
  CutLocked(UsualCutLocked(), nullptr);
}

void LogCutter::FlushIfDue() {
  {
    const MutexLock lock(mutex());
    if (shared_.IsHaltedLocked() || !FlushIsDueLocked()) return;
    next_flush_bytes_ = writer_.bytes_begun() + options_.keep_bytes / 2;
    next_flush_ = Now() + kBetweenExtraFlushes;
    if (replay_end_ <= core_.applied()) replay_end_.reset();
  }
  // To wait for the disk here would hold up all entries. When the log has grown a little more, it is cut at the position
  // that is durable by then.
  if (!NoteDurable(machine_->MakeDurableSoon()).ok()) return;
  const MutexLock lock(mutex());
  if (!shared_.IsHaltedLocked()) CutLocked(UsualCutLocked(), nullptr);
}

absl::Status LogCutter::NoteDurable(const absl::StatusOr<Position>& durable) {
  if (!durable.ok()) {
    absl::IsDataLoss(durable.status()) ? repair_.OnDamaged(durable.status())
                                       : driver_.Fatal(Annotate(durable.status(), "the state machine failed"));
    return durable.status();
  }
  const MutexLock lock(mutex());
  durable_ = std::min({*durable, apply_.applied(), core_.applied()});
  return absl::OkStatus();
}

void LogCutter::CutLog(std::function<void(absl::Status)> done) {
  {
    const MutexLock lock(mutex());
    if (!shared_.IsFinishedLocked()) {
      apply_.PushTask([this, done = std::move(done)]() mutable { FlushAndCut(0, std::move(done)); });
      return;
    }
  }
  done(LogStopped());
}

absl::Status LogCutter::MayFlushLocked() const {
  if (shared_.IsHaltedLocked()) return LogStopped();
  return core_.HasState() ? absl::OkStatus() : Unavailable("this replica waits for a peer's state");
}

void LogCutter::FlushAndCut(uint64_t damaged_segment, std::function<void(absl::Status)> done) {
  MutexLock lock(mutex());
  absl::Status status = MayFlushLocked();
  lock.unlock();
  if (status.ok()) status = NoteDurable(machine_->MakeDurable());
  lock.lock();
  if (status.ok()) status = MayFlushLocked();
  if (!status.ok()) {
    lock.unlock();
    return done(status);
  }
  CutWish wish{.durable = durable_, .damaged_segment = damaged_segment};
  if (damaged_segment != 0) wish.keep_bytes = UINT64_MAX;
  CutLocked(wish, std::move(done));
}

void LogCutter::CutLocked(const CutWish& wish, std::function<void(absl::Status)> done) {
  cutting_ = true;
  writer_.Cut(wish, [this, done = std::move(done)](absl::StatusOr<LogPoint> base) mutable {
    const MutexLock lock(mutex());
    cutting_ = false;
    if (base.ok() && !shared_.IsHaltedLocked()) {
      if (base->position > core_.log().base()) core_.Compact(base->position);
      driver_.DriveLocked();
    }
    if (done) apply_.PushTask([done = std::move(done), status = base.status()] { done(status); });
  });
}

void LogCutter::OnLogDamaged(const LogPlace& place, const absl::Status& why) {
  if (removing_damage_.exchange(true)) return;
  LogWarn("replication", "removes a damaged part of its log",
          {{"group", options_.identity.group}, {"replica", options_.identity.replica}, {"why", MessageOf(why)}});
  health_.NoteLogDamage(why);
  apply_.WhenApplied(place.last, [this, segment = place.segment] {
    // The core hears of the applied position only after this task.
    apply_.PushTask(
        [this, segment] { FlushAndCut(segment, [this](const absl::Status&) { removing_damage_ = false; }); });
  });
}

}  // namespace terrane::replication
