// What the simulated system promises, and what is checked of it while it runs. The first broken promise ends the run.
//
//   writes          Each write takes effect once, on what the write before it has left. Some keys are lists to which
//                   all clients append, others are registers with one writer (system_documents.h).
//   reads           Each key is linearizable. Every answer is the beginning of the order of appends, or a version of
//                   the register, and never less than what was known when the question was asked.
//   leases          After each acknowledged write, all replicas with a lease are asked for the document. Those that
//                   answer have the write.
//   owners          For each key, at most one shard's log says that the shard owns it and may write to it.
//   times           The hybrid times of the writes to a key grow, also from one owner to the next.
//   tokens          The token under which a key is written never decreases. M1 to M6 of the metadata state hold.
//   ended attempts  After a shard's log contains the end of an attempt, nothing of the attempt takes effect there.
//   ranges          While a range is copied again, nothing else happens to the copy before the last part: the oplog is
//                   not applied beyond the range's position, no other range is begun, and the copy is not completed.
//                   Otherwise the range would hold two points in time (trap T73).
//   digests         Each chunk's running digest equals that of a scan. Replicas that have applied the same entries have
//                   the same digests.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "metadata/state/state.h"
#include "migration/ownership/ownership.h"
#include "raft/replication/state_machine.h"
#include "simulation/system_raft.h"

namespace terrane::simulation {

struct SimulatedSystem;
class ShardReplica;

class SystemLedger {
 public:
  explicit SystemLedger(SimulatedSystem* system) : system_(*system) {}

  // What was known of a key when an operation on it began.
  struct Ticket {
    size_t length = 0;
    std::set<uint64_t> somewhere;
    uint64_t version = 0;
  };

  void AddList(const std::string& key) { keys_[key].list = true; }
  void AddRegister(const std::string& key) { keys_[key].list = false; }
  std::vector<std::string> Keys() const;
  bool IsList(const std::string& key) const { return keys_.at(key).list; }
  static bool IsDeletion(uint64_t version) { return version % 4 == 0; }

  Ticket Begin(const std::string& key) const;
  // The only writer of a register is about to write this version.
  void WritesVersion(const std::string& key, uint64_t version) { keys_[key].invoked = version; }
  void WroteVersion(const std::string& key, uint64_t version);
  void Appended(const std::string& key, const Ticket& ticket, uint64_t value);
  // `document`: nullopt if there is none.
  void Read(const std::string& key, const Ticket& ticket, const std::optional<std::string>& document);
  uint64_t acknowledged() const { return acknowledged_; }

  // An entry of a shard's log was applied for the first time in its group, at `replica`.
  void ShardApplied(ShardReplica& replica, Position position, const v1::ShardEntry& entry,
                    const replication::ApplyResult& result);
  void MetadataApplied(const metadata::State& state);

  void CheckDigests(ShardReplica& replica);
  // All is quiet: replicas of a group that applied the same hold the same; every acknowledged write is there once.
  void CheckAtEnd();

 private:
  struct Key {
    bool list = true;
    // Lists.
    std::vector<uint64_t> order;   // as applied
    size_t length = 0;             // acknowledged, or seen by a read
    std::set<uint64_t> somewhere;  // acknowledged, but not applied yet
    std::set<uint64_t> all;        // acknowledged
    // Registers.
    uint64_t invoked = 0;
    uint64_t applied = 0;
    uint64_t version = 0;  // acknowledged, or seen by a read
    Token token;           // greatest under which it was written
    uint64_t time = 0;     // greatest hybrid time of a write
  };

  void Fail(const std::string& sentence);
  void WriteApplied(const v1::WriteEntry& write, uint64_t time);
  void ListApplied(const std::string& name, Key* key, const v1::Change& change);
  void RegisterApplied(const std::string& name, Key* key, const v1::Change& change);
  void CheckReaders(const std::string& name);
  void NoteStep(ShardReplica& replica, const v1::ShardEntry& entry, const shard::EntryResult& result);
  void NoteRepair(ShardReplica& replica, const v1::BeginRangeRepair& entry);
  void NoteBatch(ShardReplica& replica, const v1::ImportBatch& entry);
  void CheckOwners();
  void CheckIndexes(const metadata::State& state, const std::string& shard, CopyId copy);
  // The replica whose state is that of the group's log as far as it was ever applied; nullptr: it is down.
  ShardReplica* Foremost(const RaftGroup& group);

  SimulatedSystem& system_;
  std::map<std::string, Key> keys_;
  uint64_t acknowledged_ = 0;
  using MoveAtShard = std::pair<std::string, MigrationId>;
  std::map<MoveAtShard, Attempt> ended_;     // by its end in the shard's log
  std::map<MoveAtShard, Attempt> complete_;  // K stood
  // Ranges that are being copied again, by shard and copy.
  struct Repair {
    KeyRange range;
    Position position;
    bool begun = false;  // a part of it is there
  };
  std::map<std::pair<std::string, CopyId>, Repair> repairs_;
  std::map<uint64_t, int> stages_;  // of moves, as last seen
  std::optional<v1::MetadataState> metadata_;
};

}  // namespace terrane::simulation
