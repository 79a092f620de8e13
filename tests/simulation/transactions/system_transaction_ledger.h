// What the simulated system promises about transactions. It is checked at the end of a run.
//
// From the answers to clients alone:
//   lists      The reads and appends had snapshot isolation (support/isolation.h).
//   money      Each snapshot of all accounts adds up to 0.
// With the times and changes in the shards' logs, which show a fault even if no client happened to look:
//   outcomes   A transaction is applied once if its client heard "committed", and never if it heard "aborted".
//   snapshots  Each read shows the versions at the transaction's time, and the transaction's own changes.
//   commits    One entry, with the parts that it names, has exactly the transaction's changes.
//              Nobody wrote these documents since the snapshot.
//   parts      A prepared part is applied exactly if its attempt has committed, and before its client hears that.
//   freshness  If the first statement names a document, the snapshot has all acknowledged writes of that document.
#pragma once

#include <climits>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "simulation/system_statement.h"
#include "simulation/system_world.h"
#include "support/isolation.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::simulation {

// What a client knows of a transaction, a batch, or a plain operation on the same documents.
struct TransactionRecord {
  v1::RetryId id;
  std::vector<Statement> statements;  // without those that have failed
  uint64_t snapshot = 0;              // its hybrid time; 0 for batches and plain operations
  testing::TransactionOutcome outcome = testing::TransactionOutcome::kUnknown;
  Time began{0};
  Time ended = Time::max();  // when the client first heard the outcome
};

class TransactionLedger {
 public:
  explicit TransactionLedger(World* world) : world_(*world) {}

  // The record lives as long as the ledger.
  TransactionRecord* Begin(const v1::RetryId& id);
  // A client may ask many times, and must always hear the same.
  void Told(TransactionRecord* record, testing::TransactionOutcome outcome);
  // A write or a step of a commit has taken effect in a shard's log.
  void Applied(const std::string& shard, const v1::ShardEntry& entry);
  // `last`: all documents, as a client has read them after everything else.
  void CheckAtEnd(const Contents& last);

 private:
  // Plain writes to one document can share an entry. They then have its time, and their order in it.
  struct Moment {
    uint64_t time = 0;
    int place = INT_MAX;  // by default after all writes of that time
    bool operator<(const Moment& other) const { return std::tie(time, place) < std::tie(other.time, other.place); }
    bool operator<=(const Moment& other) const { return !(other < *this); }
  };
  struct Version {
    Content content;
    std::string writer;
  };
  struct Commit {
    Moment moment;
    Contents changes;
  };
  struct Part {
    v1::PrepareEntry entry;
    uint64_t time = 0;
    uint64_t commit_time = 0;  // 0: not committed so far
  };
  using PartName = std::tuple<std::string, std::string, int64_t, uint32_t>;  // shard, attempt and piece
  using Parts = std::map<PartName, Part>;

  void Fail(const TransactionRecord& record, std::string_view what);
  std::vector<Parts::iterator> PiecesOf(const std::string& shard, const v1::RetryId& attempt);
  void Resolved(const std::string& shard, const v1::ResolveEntry& resolve);
  void Committed(const v1::RetryId& id, Commit commit);
  void CheckLists(const Contents& last);
  void CheckSums(const TransactionRecord& record);
  void CheckAgainstLog(const TransactionRecord& record);
  void CheckFresh(const TransactionRecord& record, Moment moment);
  Moment SnapshotOf(const TransactionRecord& record);
  // Checks the reads, and returns the changes.
  Contents Replay(const TransactionRecord& record, Moment moment);
  Content ContentAt(const std::string& name, Moment moment);

  World& world_;
  std::map<std::string, TransactionRecord> records_;           // by session and number
  std::multimap<std::string, Commit> commits_;                 // likewise
  std::map<std::string, std::map<Moment, Version>> versions_;  // by document
  Parts parts_;                                                // between Prepare and Resolve
};

}  // namespace terrane::simulation
