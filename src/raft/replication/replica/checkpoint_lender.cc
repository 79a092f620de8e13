#include "raft/replication/replica/checkpoint_lender.h"

#include <algorithm>
#include <utility>

#include "common/base/disk.h"
#include "common/base/status.h"
#include "common/runtime/files_at_rest.h"

namespace terrane::replication {
namespace {

// How long a checkpoint waits for its peer: for another attempt, and for a restart of its machine.
constexpr std::chrono::minutes kKeepCheckpoint{1};
constexpr std::chrono::minutes kKeepBegunCheckpoint{30};

}  // namespace

CheckpointLender::CheckpointLender(SharedCore* shared, StateMachine* machine, const ReplicaDirectory& directory,
                                   const DiskGauge* disk, const StateHealth* health, ApplyThread* apply)
    : ReplicaPart(shared),
      disk_(*disk),
      health_(*health),
      apply_(*apply),
      outgoing_({.machine = machine,
                 .file_system = options_.file_system,
                 .clock = options_.clock,
                 .directory = directory.checkpoints(),
                 .start = directory.start(),
                 .keep_begun = kKeepBegunCheckpoint,
                 .keep = kKeepCheckpoint,
                 .check_file = options_.check_file}) {}

void CheckpointLender::Lend(ReplicaId by, Position at_least, const std::string& id,
                            std::function<void(absl::StatusOr<std::shared_ptr<const Checkpoint>>)> done) {
  if (std::shared_ptr<const Checkpoint> kept = outgoing_.Lend(by, at_least, id)) return done(std::move(kept));
  apply_.PushTask([this, by, at_least, id, done = std::move(done)] {
    absl::Status refusal;
    {
      const MutexLock lock(mutex());
      if (!core_.HasState() || !health_.tolerated_damage().empty()) {
        refusal = DataLoss("this replica has no sound state");
      }
      if (FilesAreAtRest()) refusal = Unavailable("this replica is locked by db.fsyncLock()");
      if (shared_.IsHaltedLocked()) refusal = Unavailable("this replica is stopping");
    }
    if (!refusal.ok()) return done(refusal);
    if (std::shared_ptr<const Checkpoint> kept = outgoing_.Lend(by, at_least, id)) return done(std::move(kept));
    const Position applied = apply_.applied();
    if (applied < at_least) {
      return done(Unavailable("this replica has applied ", applied.value(), " of ", at_least.value()));
    }
    done(outgoing_.Take(by, [&](Checkpoint* checkpoint) { return Describe(applied, checkpoint); }));
  });
}

absl::Status CheckpointLender::Describe(Position applied, Checkpoint* checkpoint) const {
  const MutexLock lock(mutex());
  const std::optional<Term> term = core_.log().TermAt(applied);
  if (!term) return Unavailable("the log no longer contains position ", applied.value());
  checkpoint->point = {applied, *term};
  checkpoint->configuration = raft::EncodeConfiguration(core_.ConfigurationAt(applied));
  return absl::OkStatus();
}

// Writes are refused at the reserve. If the disk still fills, compactions cannot free what the checkpoints hold.
void CheckpointLender::GiveUpIfDiskFills() {
  const std::optional<DiskSpace> space = disk_.Space();
  if (space && space->free_bytes < std::min(disk_.Reserve(*space), DefaultDiskReserve(space->total_bytes)) / 2) {
    outgoing_.GiveUpAll();
  }
}

}  // namespace terrane::replication
