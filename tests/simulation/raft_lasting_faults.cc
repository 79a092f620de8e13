// Faults that do not end, and that may cost the simulated group at most a failover.
#include <string>

#include "simulation/raft_world.h"

namespace terrane::raft {

void World::EndureLastingFault() {
  // Late messages, pauses and slow writes of the earlier faults end meanwhile.
  for (const Time calm = now_ + 3s; failure_.empty() && now_ < calm;) RunUntilQuiet();
  Replica* leader = SomeLeader();
  if (!failure_.empty() || leader == nullptr || !leader->core->ReadyToServe()) return;
  const Configuration members = leader->core->configuration();
  if (members.voters.size() < 3) return;
  ++counts_.lasting_faults;
  const uint64_t kind = random_.Below(6);
  if (kind < 2) {
    const Time sync_time = Chance(700) ? 400ms : 2000ms;
    for (Replica& replica : replicas_) replica.sync_time = sync_time;
    if (kind == 0) return Endure("all disks are slow", sync_time, 0);
    for (const Time kill = now_ + Between(0ms, 2 * sync_time); failure_.empty() && now_ < kill;) RunUntilQuiet();
    Crash(leader);
    return Endure("all disks are slow, and the leader is dead", sync_time, 2);
  }
  if (kind == 2) {
    Replica* victim = Chance(700) ? leader : SomeReplica();
    victim->disk_hangs_until = now_ + 1h;
    return Endure("the disk of " + std::to_string(victim->id.value()) + " hangs", 0ms, victim == leader ? 1 : 0);
  }
  CutOneWay(members, leader);
  Endure("links work one way", 0ms, 1);
}

// One replica is deaf or mute, to one voter or to all replicas.
void World::CutOneWay(const Configuration& members, Replica* leader) {
  const auto some_voter = [&] { return members.voters[random_.Below(members.voters.size())].value() - 1; };
  const size_t one = Chance(600) ? IndexOf(*leader) : some_voter();
  const size_t partner = some_voter();
  const bool is_deaf = Chance(500);
  const bool to_all = partner == one || Chance(500);
  for (size_t other = 0; other < replicas_.size(); ++other) {
    if (other == one || (!to_all && other != partner)) continue;
    cut_[is_deaf ? other : one][is_deaf ? one : other] = true;
  }
}

// The group may need a failover. Then it must commit at the pace of its disks.
void World::Endure(const std::string& fault, Time sync_time, uint64_t most_new_leaders) {
  Trace("from now on " + fault);
  const Position before = ledger_.committed();
  for (const Time failed_over = now_ + 2s; failure_.empty() && now_ < failed_over;) RunUntilQuiet();
  const uint64_t goal = counts_.acknowledged + 2 * kRegisters;
  const Time deadline = now_ + 5s + 16 * sync_time;
  while (failure_.empty() && counts_.acknowledged < goal) {
    if (now_ > deadline) Fail("the group does not commit while " + fault);
    RunUntilQuiet();
  }
  // Two candidates may overtake each other in one failover, so only leaders that have committed count.
  uint64_t new_leaders = 0;
  for (Position i = before; i < ledger_.committed(); i = i + 1) {
    if (ledger_.TermOf(i) != ledger_.TermOf(i + 1)) ++new_leaders;
  }
  if (new_leaders > most_new_leaders) Fail("the leader changes too often while " + fault);
}

}  // namespace terrane::raft
