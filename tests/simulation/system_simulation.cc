#include "simulation/system_simulation.h"

#include <algorithm>
#include <cstdio>

#include "simulation/system.h"

namespace terrane::simulation {

SystemResult RunSystemSimulation(const SystemOptions& options) {
  return SimulatedSystem(options).Run();
}

std::string ReplayCommand(const SystemOptions& options) {
  return StrCat("./dev simulate --seed ", options.seed, options.unique ? " --unique" : "",
                options.names ? " --names" : "", options.moments ? " --moments" : "",
                options.faults ? "" : " --no-faults", options.moves ? "" : " --no-moves", " --trace");
}

const std::map<std::string, std::string>& Probes::TestsOfRareCases() {
  static const std::map<std::string, std::string> tests = {
      {"F with an old token refused", "SwitchTest.RefusedEntryLeavesOnlyTheAppliedPosition"},
      {"segment refused at apply because of its position", "Ownership.T58_SegmentFromBeforeThePinIsRefused"},
      {"segment that is in already", "ManyChunksTest.TakesAWholeChunkInOneBatchOnceAndNotFromBeforeThePin"},
      {"repair refused because of its position", "Ownership.T73_OpenRangeStopsTheTailAndIsOnlyBegunAgain"},
      {"request ahead of its shard", "SwitchTest.TargetFromPrepareToOwner"}};
  return tests;
}

const std::vector<std::string>& Probes::Names() {
  static const std::vector<std::string> names = {
      "write acknowledged",
      "read answered",
      "scan answered",
      "find answered",
      "read under the lease",
      "read by read index",
      "a request needed the disk",
      "client tries again",
      "a retry found its record",
      "write refused at apply",
      "writes share an entry",
      "patch applied",
      "leader elected",
      "leadership transfer",
      "proposal of an older term refused",
      "proposal with unknown outcome",
      "log truncated",
      "log cut",
      "checkpoint installed",
      "entries loaded from the log",
      "stalled disk",
      "crash with writes of the log lost",
      "replica killed",
      "partition",
      "process stopped for a while",
      "a promise to a leader is forgotten",
      "wall clock jumped",
      "fault aimed at a step of a move or a commit",
      "a replica is dead for ever",
      "move begun",
      "abort asked for",
      "ended moves forgotten",
      "ended moves forgotten by a shard",
      "F",
      "G",
      "K",
      "F with an old token refused",
      "G without its fence refused",
      "K refused: cursor elsewhere",
      "K was proposed and its leader lost office",
      "a fence met a leader change",
      "K met a leader change",
      "end of attempt after K",
      "commit outcome unknown",
      "attempt ended, at a shard",
      "move ended by abort, at a shard",
      "move committed",
      "move committed after an ended attempt",
      "move rolled back",
      "rollback rehearsed",
      "window closed",
      "step of an ended attempt refused",
      "a shard asked what became of a switch",
      "served by proof",
      "segment refused at apply because of its position",
      "segment that is in already",
      "segment file fetched at apply",
      "segment damaged on its way",
      "the source's clock was too far ahead",
      "batch of the tail refused: a hole",
      "batch of the tail that is in already",
      "range repaired",
      "repair refused because of its position",
      "an open range is begun again",
      "a follower exported",
      "index created",
      "index dropped",
      "documents added to an index",
      "index built at once",
      "index build begun",
      "index file ingested",
      "side records folded",
      "index step came late",
      "values of a unique index compared",
      "index ready",
      "index not ready, because a chunk has moved",
      "owner has an index",
      "chunk split",
      "split that nobody finished is ended",
      "stale route",
      "request ahead of its shard",
      "request refused by a fence",
      "refusal by a fence that is over",
      "route learned from a refusal",
      "proxy held a request",
      "proxy held and released by a commit",
      "proxy held and released by the end of an attempt",
      "hold expired",
      "history checked for snapshot isolation",
      "transaction committed",
      "transaction only read",
      "transaction aborted by its client",
      "transaction ended with unknown outcome",
      "accounts summed in a transaction",
      "write conflict",
      "repeated transaction claimed documents",
      "a new owner took over locks",
      "a proxy brought lost locks",
      "snapshot unavailable",
      "snapshot too far ahead of a shard's clock",
      "no such transaction",
      "statement not answered",
      "commit changed several shards",
      "commit had several pieces",
      "prepared part aborted",
      "proxy killed during a commit",
      "a lock met a leader change",
      "request waited for a lock",
      "F refused by a lock",
      "transaction waited for a move",
      "a shard in doubt heard of a commit",
      "a shard in doubt heard of an abort",
      "an old outcome was kept for another shard",
      "a new owner inherited old versions",
      "time reserved",
      "commit changed several chunks",
      "commit refused at apply",
      "commit delayed, or its answer lost",
      "commit held until the other shards give up",
      "commit recovered at another proxy",
      "two commits at once",
      "commit found without a token",
      "abort found without a token",
      "proxy stopped during a commit without a token",
      "shard stored an abort",
      "outcomes expired",
      "outcome forgotten",
      "batch committed",
      "batch acknowledged again",
      "batch refused",
      "plain write among transactions",
      "plain read among transactions",
  };
  return names;
}

const std::vector<std::string>& Probes::NamesOfUnique() {
  static const std::vector<std::string> names = {
      "write with unique values acknowledged",
      "duplicate value refused",
      "values swapped",
      "collection spread",
      "unique index failed for a duplicate",
      "entries filled",
      "entry taken over",
      "entry swept",
      "entries moved",
      "unique values checked at the end",
  };
  return names;
}

const std::vector<std::string>& Probes::NamesOfRenames() {
  static const std::vector<std::string> names = {
      "rename done",
      "proxy cut off from the metadata service",
      "a cut-off proxy gave an error",
      "write by name acknowledged",
      "document read by name",
      "write landed during a rename",
      "a rename has overtaken an entry",
      "a rename has divided a bulk",
      "transaction by name aborted",
      "commit refused after a rename",
      "names checked at the end",
  };
  return names;
}

const std::vector<std::string>& Probes::NamesOfMoments() {
  static const std::vector<std::string> names = {
      "write beside searches acknowledged",
      "commit beside searches acknowledged",
      "documents counted",
      "documents grouped",
      "search continued",
      "cursor continued",
      "search straddles a change of leader or owner",
      "batch shows one moment",
      "batch took over a second",
      "moments checked at the end",
  };
  return names;
}

uint64_t Probes::Count(const std::string& name) const {
  auto found = hits_.find(name);
  return found == hits_.end() ? 0 : found->second;
}

void Probes::Add(const Probes& other) {
  for (const auto& [name, count] : other.hits_) hits_[name] += count;
}

std::vector<std::string> Probes::NeverHit(const SystemOptions& options) const {
  std::vector<std::string> never;
  const auto& expected = options.unique    ? NamesOfUnique()
                         : options.names   ? NamesOfRenames()
                         : options.moments ? NamesOfMoments()
                                           : Names();
  for (const std::string& name : expected) {
    if (Count(name) == 0 && !TestsOfRareCases().contains(name)) never.push_back(name);
  }
  return never;
}

std::string Probes::ToString(uint64_t seeds) const {
  std::string out;
  auto line = [&](const std::string& name) {
    char buffer[120];
    const uint64_t count = Count(name);
    std::snprintf(buffer, sizeof(buffer), "%-52s %10llu   %9.3f a seed\n", name.c_str(),
                  static_cast<unsigned long long>(count), static_cast<double>(count) / static_cast<double>(seeds));
    out += buffer;
  };
  for (const std::string& name : Names()) line(name);
  for (const auto& [name, count] : hits_) {
    if (std::ranges::count(Names(), name) > 0) continue;
    const bool is_listed = std::ranges::count(NamesOfUnique(), name) + std::ranges::count(NamesOfRenames(), name) +
                               std::ranges::count(NamesOfMoments(), name) >
                           0;
    line(is_listed ? name : "(not in the list) " + name);
  }
  return out;
}

}  // namespace terrane::simulation
