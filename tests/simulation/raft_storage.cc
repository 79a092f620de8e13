// Disks and state machines of the Raft simulation, and what must be recoverable from them.
#include <algorithm>
#include <bit>
#include <utility>

#include "simulation/raft_world.h"

namespace terrane::raft {
namespace {

// The committed entries that one disk holds: a state, and the entries in (base, last].
struct Holding {
  Position state;
  Position base;
  Position last;
};

// The position up to which the disks in the bit set `survivors` can rebuild the state together.
Position Reach(const std::vector<Holding>& disks, uint32_t survivors) {
  Position reach;
  for (bool grew = true; std::exchange(grew, false);) {
    for (size_t i = 0; i < disks.size(); ++i) {
      if ((survivors >> i & 1U) == 0) continue;
      const Position next = std::max(disks[i].state, disks[i].base <= reach ? disks[i].last : Position());
      grew = grew || next > reach;
      reach = std::max(reach, next);
    }
  }
  return reach;
}

bool CanApply(const Replica& replica) {
  return !replica.damaged && replica.state.applied >= replica.core->log().base();
}

}  // namespace

// --- The log ---

void World::NoteDisk(Replica* replica) {
  const Time under_way = replica->disk_busy ? now_ - replica->write_began : Time(0);
  replica->core->NoteDisk(
      {.log_delay = std::max(replica->last_write, under_way), .writes = replica->writes, .writing = replica->disk_busy},
      ClockOf(*replica));
}

// One write and one sync for all that waits.
void World::StartDisk(Replica* replica) {
  if (replica->disk_busy || (!replica->probe && !replica->disk.HasPending())) return;
  replica->disk_busy = true;
  replica->write_began = now_;
  if (!replica->probe && replica->disk.OldestPending().HasOnlyMessages()) {
    return Schedule(EventType::kDiskDone, Time(0), IndexOf(*replica), 1);
  }
  replica->probe = false;
  Time latency = replica->sync_time + Between(100us, Chance(900) ? 2ms : 15ms);
  if (replica->disk_slow_until > now_) latency = Between(20ms, 500ms);
  latency = std::max(latency, replica->disk_hangs_until - now_);
  if (latency > core_options_.slow_disk) ++counts_.stalls;
  Schedule(EventType::kDiskDone, latency, IndexOf(*replica), replica->disk.pending());
}

void World::DiskDone(Replica* replica, uint64_t writes) {
  uint64_t sequence = 0;
  for (uint64_t i = 0; i < writes && replica->disk.HasPending(); ++i) {
    const SimulatedDisk::Write write = SyncOldest(replica);
    for (const Message& message : write.messages) Post(message);
    sequence = write.sequence;
  }
  replica->disk_busy = false;
  if (now_ > replica->write_began) {
    replica->last_write = now_ - replica->write_began;
    ++replica->writes;
  }
  ++counts_.steps;
  NoteDisk(replica);
  if (sequence != 0) replica->core->Persisted(sequence, ClockOf(*replica));
  AfterStep(replica);
  if (replica->core) StartDisk(replica);
}

SimulatedDisk::Write World::SyncOldest(Replica* replica) {
  SimulatedDisk::Write write = replica->disk.SyncOldest();
  if (!write.snapshot) return write;
  // A snapshot's data is durable before the log is cut behind it.
  if (!write.snapshot->address.empty()) replica->durable = *replica->fetched;
  CheckRecoverable();
  return write;
}

// Reads at once and answers later, so the log may have changed by then.
void World::StartLoad(Replica* replica, const Load& load) {
  Message loaded;
  loaded.to = load.peer;
  if (faults_ && Chance(load_failure_permille_)) {
    ++counts_.loads_failed;
  } else {
    loaded.entries = replica->disk.Read(load);
    counts_.entries_loaded += loaded.entries.size();
  }
  const Time delay = faults_ && Chance(60) ? Between(50ms, 2500ms) : Between(50us, 3ms);
  Schedule(EventType::kLoaded, delay, IndexOf(*replica), Keep({.message = std::move(loaded)}));
}

// --- The state ---

void World::TakeCommitted(Replica* replica, Ready* ready) {
  if (ready->snapshot) {
    replica->handed = ready->snapshot->index;
    replica->to_apply.clear();
    if (ready->snapshot->address.empty()) {
      ++counts_.logs_without_state;
      Trace(std::to_string(replica->id.value()) + " begins its log without a state");
      DeleteState(replica);
    } else {
      ++counts_.snapshots_installed;
      ++counts_.steps;
      replica->state = *replica->fetched;
      replica->core->Applied(replica->state.applied);
      if (std::exchange(replica->damaged, false)) replica->repaired_at = now_;
      replica->core->StateIsSound(true);
    }
  }
  if (ready->committed_on_disk) replica->handed = *ready->committed_on_disk;
  for (Entry& entry : ready->committed) {
    if (entry.index != replica->handed + 1) Fail("entries are handed out without a gap");
    replica->handed = entry.index;
    if (CanApply(*replica)) replica->to_apply.push_back(std::move(entry));
  }
  ScheduleApply(replica);
}

void World::ScheduleApply(Replica* replica) {
  if (replica->apply_scheduled || !CanApply(*replica) || replica->state.applied >= replica->handed) return;
  replica->apply_scheduled = true;
  Schedule(EventType::kApply, Between(50us, apply_max_), IndexOf(*replica));
}

void World::ApplySome(Replica* replica) {
  replica->apply_scheduled = false;
  if (!CanApply(*replica)) return;
  size_t count = 1 + random_.Below(20);
  for (; count > 0 && replica->state.applied < replica->handed && failure_.empty(); --count) {
    const Position next = replica->state.applied + 1;
    Entry entry;
    if (!replica->to_apply.empty() && replica->to_apply.front().index == next) {
      entry = std::move(replica->to_apply.front());
      replica->to_apply.pop_front();
    } else if (next > replica->disk.base() && next <= replica->disk.last()) {
      ++counts_.applied_from_disk;
      entry = replica->disk.At(next);
    } else {
      return Fail("an entry that is handed out is on the disk");
    }
    Check(ledger_.Applied(entry), *replica);
    ApplyToRegisters(replica, entry);
    Acknowledge(replica, entry);
  }
  ++counts_.steps;
  replica->core->Applied(replica->state.applied);
  AfterStep(replica);
  if (replica->core) ScheduleApply(replica);
}

// Makes the state machine durable, then maybe cuts the log.
void World::SyncData(Replica* replica) {
  Core& core = *replica->core;
  // While a snapshot is on its way to disk the state is ahead of the log.
  if (replica->disk.HasPendingSnapshot()) return;
  if (!CanApply(*replica)) return RepairState(replica);
  replica->durable = replica->state;
  if (!Chance(compact_permille_)) return;
  const uint64_t slack = Chance(500) ? 0 : random_.Below(30);
  if (replica->durable.applied.value() <= core.log().base().value() + slack) return;
  const Position index = replica->durable.applied - slack;
  if (index > core.applied()) return;
  replica->disk.Cut({index, *core.log().TermAt(index), core.ConfigurationAt(index), ""});
  ++counts_.steps;
  core.Compact(index);
  CheckRecoverable();
  AfterStep(replica);
}

// Sometimes several at once. A damaged state stays on its disk until the core allows its deletion.
void World::DamageSomeState() {
  for (uint64_t count = Chance(500) ? 1 : 3; count > 0; --count) {
    Replica* victim = SomeReplica();
    if (!victim->core || victim->paused_until > now_ || !CanApply(*victim) || victim->disk.HasPendingSnapshot())
      continue;
    // No heartbeat that concerns the last damage is still on its way.
    if (victim->repaired_at > Time(0) && now_ - victim->repaired_at < 4s) continue;
    ++counts_.states_damaged;
    ++counts_.steps;
    Trace("the state of " + std::to_string(victim->id.value()) + " is damaged");
    victim->damaged = true;
    victim->to_apply.clear();
    victim->core->StateIsSound(false);
    AfterStep(victim);
  }
}

void World::DeleteState(Replica* replica) {
  Trace(std::to_string(replica->id.value()) + " deletes its state");
  replica->state = replica->durable = RegisterState();
  CheckRecoverable();
}

// Fetches a state while the log continues. A leader does not: it must pass its leadership on.
void World::RepairState(Replica* replica) {
  Core& core = *replica->core;
  if (replica->paused_until > now_ || (core.IsLeader() && core.configuration().voters.size() > 1)) return;
  if (!replica->spare || replica->spare->applied < core.log().base()) {
    const Replica* source = SomeReplica();
    replica->spare.reset();
    if (source->core && CanApply(*source) && (!faults_ || Chance(repair_permille_))) replica->spare = source->state;
    return;
  }
  if (replica->spare->applied > replica->handed) return;
  ++counts_.states_fetched;
  ++counts_.steps;
  Trace(std::to_string(replica->id.value()) + " has fetched a state");
  replica->state = replica->durable = *std::exchange(replica->spare, std::nullopt);
  replica->to_apply.clear();
  if (std::exchange(replica->damaged, false)) replica->repaired_at = now_;
  core.Applied(replica->state.applied);
  core.StateIsSound(true);
  AfterStep(replica);
  if (replica->core) ScheduleApply(replica);
}

// The disks of each majority of the voters hold all committed entries. Damaged states count, so that only what the core has
// allowed can break this.
void World::CheckRecoverable() {
  const Position committed = ledger_.committed();
  std::vector<Holding> disks;
  for (const ReplicaId id : committed_voters_) {
    const Replica& replica = *Find(id);
    const SimulatedDisk& disk = replica.disk;
    Position last = std::min(disk.last(), committed);
    while (last > disk.base() && disk.At(last).term != ledger_.TermOf(last)) last = last - 1;
    disks.push_back({.state = replica.durable.applied, .base = disk.base(), .last = last});
  }
  for (uint32_t survivors = 0; survivors < 1U << disks.size(); ++survivors) {
    if (static_cast<size_t>(std::popcount(survivors)) != disks.size() / 2 + 1 || Reach(disks, survivors) >= committed)
      continue;
    return Fail("the loss of a minority would lose committed entries");
  }
}

}  // namespace terrane::raft
