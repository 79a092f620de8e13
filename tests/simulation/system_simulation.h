// The whole system under one seed: Raft groups of shards and of the metadata service, the shards' state machines, the
// metadata state with its coordinator, proxies and clients, in one thread and virtual time. Equal seeds give equal
// runs.
//
// Real: proxy::ProxyHost and shard::ShardHost, which serve all requests for documents and transactions; raft::Core; the export of
// segments, oplog and hashes; fetching of segments, ImportTail, RepairRange, EntryForOutcome; metadata::State;
// migration::CoordinatorLoop with NextStep and all stages. Simulated: clocks, timers, workers, connections, the store
// and the log below Raft. Written anew, because the product's have threads: the hosts of the other parts
// (system_raft.h, system_shard.h, system_import.h, system_metadata.h, and the routes in system_proxy.h).
//
// What is checked is in system_ledger.h, and in the ledgers in the folders transactions, names and moments.
// docs/internals/testing.md tells how to work with it.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace terrane::simulation {

struct SystemOptions {
  uint64_t seed = 1;
  int64_t fault_ms = 2500;  // virtual time before the faults end
  bool moves = true;
  bool transactions = true;
  bool unique = false;   // instead of all other clients, those that compete for unique values (system_unique.h)
  bool names = false;    // instead of all other clients, those whose collections are renamed (system_names.h)
  bool moments = false;  // instead of all other clients, those that search beside writers (system_moments.h)
  bool faults = true;
  bool trace = false;  // what happens, on stderr
  // The hash after each event is put at the end of `record`; a run that differs from `expect` fails where it does.
  std::vector<uint64_t>* record = nullptr;
  const std::vector<uint64_t>* expect = nullptr;

  bool HasOwnClients() const { return unique || names || moments; }
  // Whether messages carry hybrid times, as the real ones do. Transactions must not count on that, so their seeds go without.
  bool CarriesTimes() const { return unique || moments; }
  bool HasCommits() const { return transactions || HasOwnClients(); }
};

// Named rare paths and how often they were met. A run that never met one has not tested it.
class Probes {
 public:
  // The names that there are; a hit of another one is a mistake of ours.
  static const std::vector<std::string>& Names();
  // Those that only SystemOptions::unique meets.
  static const std::vector<std::string>& NamesOfUnique();
  // The same for SystemOptions::names.
  static const std::vector<std::string>& NamesOfRenames();
  // The same for SystemOptions::moments.
  static const std::vector<std::string>& NamesOfMoments();
  void Hit(const char* name, uint64_t times = 1) { hits_[name] += times; }
  uint64_t Count(const std::string& name) const;
  void Add(const Probes& other);
  // Thousands of seeds may miss these cases, so each has a test of its own.
  static const std::map<std::string, std::string>& TestsOfRareCases();
  // Without those.
  std::vector<std::string> NeverHit(const SystemOptions& options) const;
  // A table of all.
  std::string ToString(uint64_t seeds) const;

 private:
  std::map<std::string, uint64_t, std::less<>> hits_;
};

struct SystemResult {
  std::string failure;  // empty: all held, and everything went on when the faults had ended
  Probes probes;
  uint64_t trace_hash = 0;  // of everything that happened
  uint64_t events = 0;
};

SystemResult RunSystemSimulation(const SystemOptions& options);

// How to run this seed again, message by message.
std::string ReplayCommand(const SystemOptions& options);

}  // namespace terrane::simulation
