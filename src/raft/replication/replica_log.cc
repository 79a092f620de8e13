// Replica: decides how much of the log stays on disk, and passes on what was read from there.
#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "raft/replication/log_allowance.h"
#include "raft/replication/replica.h"

namespace terrane::replication {
namespace {

// Writes wait while segments are removed, so a long log shrinks in steps.
constexpr size_t kSegmentsOfACut = 16;
constexpr std::chrono::milliseconds kBetweenCuts{100};
constexpr std::chrono::seconds kBetweenExtraFlushes{5};

}  // namespace

// --- Cutting ---

CutWish Replica::UsualCutLocked() const {
  CutWish wish{.durable = durable_, .keep_bytes = options_.keep_bytes / 2, .most_segments = kSegmentsOfACut};
  const std::optional<DiskSpace> space = disk_.Space();
  if (state_level_ >= kVersion02Level && space) {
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

bool Replica::FlushIsDueLocked() const {
  if (cutting_ || !core_.HasState()) return false;
  // Otherwise each further crash would bring a longer replay.
  if (replay_end_ && core_.applied() >= *replay_end_) return true;
  if (writer_.file_bytes() < options_.keep_bytes) return false;
  if (writer_.bytes_begun() >= next_flush_bytes_) return true;
  // The log does not grow, but more of it could go: a member has caught up, or this replica has.
  if (Now() < next_flush_ || durable_ >= core_.applied()) return false;
  const CutWish wish = UsualCutLocked();
  return durable_ < wish.needed || writer_.file_bytes() > wish.needed_bytes;
}

// Called on the loop thread, in each round.
void Replica::MaintainLogLocked(MonotonicTime now) {
  if (cutting_ || now < next_cut_ || writer_.file_bytes() < options_.keep_bytes) return;
  next_cut_ = now + kBetweenCuts;
  if (core_.applied() == core_.commit() && FlushIsDueLocked()) return apply_.PushTask([this] { FlushIfDue(); });
  CutLocked(UsualCutLocked(), nullptr);
}

// Called on the apply thread.
void Replica::FlushIfDue() {
  {
    const std::lock_guard lock(mutex_);
    if (closed_ || dead_ || !FlushIsDueLocked()) return;
    next_flush_bytes_ = writer_.bytes_begun() + options_.keep_bytes / 2;
    next_flush_ = Now() + kBetweenExtraFlushes;
    if (replay_end_ <= core_.applied()) replay_end_.reset();
  }
  // To wait for the disk here would hold up all entries. When the log has grown a little more, it is cut at the position
  // that is durable by then.
  if (!NoteDurable(machine_->MakeDurableSoon()).ok()) return;
  const std::lock_guard lock(mutex_);
  if (!closed_ && !dead_) CutLocked(UsualCutLocked(), nullptr);
}

// Called on the apply thread.
absl::Status Replica::NoteDurable(const absl::StatusOr<Position>& durable) {
  if (!durable.ok()) {
    absl::IsDataLoss(durable.status()) ? OnDamaged(durable.status())
                                       : Fatal(Annotate(durable.status(), "the state machine failed"));
    return durable.status();
  }
  const std::lock_guard lock(mutex_);
  durable_ = std::min({*durable, apply_.applied(), core_.applied()});
  return absl::OkStatus();
}

void Replica::CutLog(std::function<void(absl::Status)> done) {
  {
    const std::lock_guard lock(mutex_);
    if (!finished_) {
      apply_.PushTask([this, done = std::move(done)]() mutable { FlushAndCut(0, std::move(done)); });
      return;
    }
  }
  done(Unavailable("the log of this replica has stopped"));
}

// Called on the apply thread. Without a damaged segment, it removes all that it can.
void Replica::FlushAndCut(uint64_t damaged_segment, std::function<void(absl::Status)> done) {
  const auto check = [this] {
    if (closed_ || dead_) return Unavailable("the log of this replica has stopped");
    return core_.HasState() ? absl::OkStatus() : Unavailable("this replica waits for a peer's state");
  };
  std::unique_lock lock(mutex_);
  absl::Status status = check();
  lock.unlock();
  if (status.ok()) status = NoteDurable(machine_->MakeDurable());
  lock.lock();
  if (status.ok()) status = check();
  if (!status.ok()) {
    lock.unlock();
    return done(status);
  }
  CutWish wish{.durable = durable_, .damaged_segment = damaged_segment};
  if (damaged_segment != 0) wish.keep_bytes = UINT64_MAX;
  CutLocked(wish, std::move(done));
}

void Replica::CutLocked(const CutWish& wish, std::function<void(absl::Status)> done) {
  cutting_ = true;
  writer_.Cut(wish, [this, done = std::move(done)](absl::StatusOr<LogPoint> base) mutable {
    const std::lock_guard lock(mutex_);
    cutting_ = false;
    if (base.ok() && !closed_ && !dead_) {
      if (base->position > core_.log().base()) core_.Compact(base->position);
      DriveLocked();
    }
    if (done) apply_.PushTask([done = std::move(done), status = base.status()] { done(status); });
  });
}

// --- Reading; both are called on the loader's thread ---

void Replica::OnLoaded(const raft::Load& load, std::vector<raft::Entry> entries) {
  const std::lock_guard lock(mutex_);
  if (closed_ || dead_) return;
  auto next = entries.begin();
  do {
    std::vector<raft::Entry> message;
    for (size_t bytes = 0; next != entries.end() && bytes < load.max_bytes; ++next) {
      bytes += raft::Cost(*next);
      message.push_back(std::move(*next));
    }
    core_.Loaded(load.peer, std::move(message), Now());
  } while (next != entries.end());
  DriveLocked();
}

// Once the state has the entries of that segment, the replica can do without it. A peer that lacks them gets a checkpoint.
void Replica::OnLogDamaged(const LogPlace& place, const absl::Status& why) {
  if (removing_damage_.exchange(true)) return;
  LogWarn("replication", "removes a damaged part of its log",
          {{"group", options_.identity.group}, {"replica", options_.identity.replica}, {"why", MessageOf(why)}});
  {
    const std::lock_guard lock(mutex_);
    last_damage_ = MessageOf(why);
    repaired_at_ = Now();
  }
  apply_.WhenApplied(place.last, [this, segment = place.segment] {
    // The core hears of the applied position only after this task.
    apply_.PushTask(
        [this, segment] { FlushAndCut(segment, [this](const absl::Status&) { removing_damage_ = false; }); });
  });
}

}  // namespace terrane::replication
