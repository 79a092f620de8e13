// Chooses the unsharded collections to spread: those for which it pays, and those that cache or disk cannot hold. It looks
// only at what whole databases put on a shard, because all other chunks can leave, if not now then later.
#include <algorithm>
#include <optional>

#include "metadata/balancer/goals.h"
#include "metadata/balancer/spread_watch.h"

namespace terrane::balancer {
namespace {

// A busy collection needs this part of Policy::least_bytes.
constexpr int64_t kLeastBusyBytesDivisor = 32;

struct Candidate {
  const Unit* database = nullptr;
  ChunkIndex chunk = 0;
  double weight = 0;  // requests for Goal::kLoad, otherwise bytes
};

bool Pays(const Collection& collection) {
  return collection.relief >= kReliefThatPays && !collection.held;
}

bool MaySpread(const Ledger& ledger, ChunkIndex index, Goal goal) {
  const Chunk& chunk = ledger.snapshot().chunks[index];
  const Collection& collection = ledger.snapshot().CollectionOf(index);
  const Policy& policy = ledger.policy();
  if (!policy.spreads || !collection.stays_whole.empty() || collection.off || chunk.pinned) return false;
  if (goal != Goal::kLoad) return chunk.bytes >= policy.least_bytes;
  const bool has_hot_keys =
      chunk.shape == Shape::kOneKey || (chunk.shape == Shape::kWandering && collection.best_field.empty());
  return collection.long_busy && Pays(collection) && !has_hot_keys &&
         chunk.bytes >= policy.least_bytes / kLeastBusyBytesDivisor;
}

// The heaviest first. None if they have less than `least` together.
std::vector<Candidate> CandidatesIn(const Ledger& ledger, const std::vector<const Unit*>& databases, Goal goal,
                                    double least) {
  std::vector<Candidate> candidates;
  for (const Unit* const database : databases) {
    for (const ChunkIndex index : ledger.ChunksOf(*database)) {
      if (!MaySpread(ledger, index, goal)) continue;
      const Chunk& chunk = ledger.snapshot().chunks[index];
      candidates.push_back({database, index, goal == Goal::kLoad ? chunk.load : static_cast<double>(chunk.bytes)});
      least -= candidates.back().weight;
    }
  }
  if (least > 0) return {};
  std::ranges::stable_sort(candidates, std::greater(), &Candidate::weight);
  return candidates;
}

void AddSpread(Ledger& ledger, const Candidate& candidate, Goal goal, Step::Need need, double of_source, double mean) {
  ledger.Add(Step{.kind = Step::Kind::kSpread,
                  .goal = goal,
                  .chunk = candidate.chunk,
                  .of_source = of_source,
                  .mean = mean,
                  .need = need});
  ledger.Keep(*candidate.database);
}

// For a shard that would keep `whole` bytes of databases, after spreads of `gone` bytes. nullopt: it can hold them.
std::optional<Step::Need> LackOfRoom(const Ledger& ledger, ShardIndex shard, double whole, double gone) {
  if (!ledger.HasRoom(shard, -static_cast<int64_t>(gone), ledger.policy().disk_warn_percent)) return Step::Need::kDisk;
  if (whole > static_cast<double>(ledger.snapshot().shards[shard].cache_bytes)) return Step::Need::kCache;
  return std::nullopt;
}

// Spreads collections until these databases of one shard fit into the goal's band. Returns whether it has spread any.
bool SpreadExcess(Ledger& ledger, ShardIndex shard, const std::vector<const Unit*>& databases, Goal goal) {
  const auto weigh = [goal](const auto& sums) {
    return goal == Goal::kLoad ? sums.load : static_cast<double>(sums.bytes);
  };
  const Band& band = goal == Goal::kLoad ? ledger.plan().load : ledger.plan().bytes;
  double whole = 0;
  for (const Unit* const database : databases) whole += weigh(*database);
  const auto kept = [&] { return whole + weigh(ledger.mean_shares()); };
  const auto takes_parts = [&](ShardIndex other) {
    return other != shard && ledger.HasRoom(other, ledger.policy().least_bytes, ledger.comfortable_percent());
  };
  if (kept() <= band.high() || std::ranges::none_of(ledger.Pool(Ledger::kNoZone), takes_parts)) return false;
  // Beside a huge collection that must stay whole, small ones make no difference.
  const std::vector<Candidate> candidates =
      CandidatesIn(ledger, databases, goal, std::min(kept() - band.high(), band.width));
  double gone = 0;
  // Those that pay go first, so that the others may be spared.
  for (const bool pays : {true, false}) {
    for (const Candidate& candidate : candidates) {
      const Collection& collection = ledger.snapshot().CollectionOf(candidate.chunk);
      const bool can_have_key =
          collection.best_field.empty() || HasRoomForCopy(ledger, ledger.snapshot().chunks[candidate.chunk].bytes);
      if (kept() <= band.high() || (Pays(collection) && can_have_key) != pays) continue;
      const std::optional<Step::Need> need = pays ? Step::Need::kPays : LackOfRoom(ledger, shard, whole, gone);
      if (!need) break;
      AddSpread(ledger, candidate, goal, *need, kept(), band.mean);
      whole -= candidate.weight;
      gone += candidate.weight;
    }
  }
  return gone > 0;
}

void SpreadExcess(Ledger& ledger, ShardIndex shard, const std::vector<const Unit*>& databases) {
  if (!SpreadExcess(ledger, shard, databases, Goal::kBytes)) SpreadExcess(ledger, shard, databases, Goal::kLoad);
}

std::vector<const Unit*> FreeDatabasesOn(const Ledger& ledger, ShardIndex shard) {
  std::vector<const Unit*> databases;
  for (const Unit& unit : ledger.UnitsOn(shard)) {
    if (ledger.snapshot().CollectionOf(unit.chunk).unsharded && ledger.IsFree(unit.chunk)) databases.push_back(&unit);
  }
  return databases;
}

// The mean lacks a silent shard, and would be another one after its return.
bool MayCompare(const Ledger& ledger) {
  const std::vector<Shard>& shards = ledger.snapshot().shards;
  constexpr int64_t kShardsForASilentOne = 50;
  return ledger.policy().spreads &&
         kShardsForASilentOne * std::ranges::count(shards, false, &Shard::answers) <= std::ssize(shards);
}

}  // namespace

void SpreadLargeDatabases(Ledger& ledger) {
  if (!MayCompare(ledger)) return;
  for (const ShardIndex shard : ledger.Pool(Ledger::kNoZone)) {
    for (const Unit* const database : FreeDatabasesOn(ledger, shard)) SpreadExcess(ledger, shard, {database});
  }
}

void SpreadCrowdedDatabases(Ledger& ledger) {
  if (!MayCompare(ledger)) return;
  for (const ShardIndex shard : ledger.Pool(Ledger::kNoZone)) {
    std::vector<const Unit*> databases = FreeDatabasesOn(ledger, shard);
    // They may move after their rest.
    std::erase_if(databases, [](const Unit* database) { return database->resting; });
    SpreadExcess(ledger, shard, databases);
  }
}

bool SpreadDownTo(Ledger& ledger, const Unit& database, int64_t rest, Goal goal) {
  auto excess = static_cast<double>(std::max<int64_t>(database.bytes - rest, 1));
  for (const Candidate& candidate : CandidatesIn(ledger, {&database}, goal, excess)) {
    AddSpread(ledger, candidate, goal, Step::Need::kDisk,
              ledger.PercentOfDisk(ledger.snapshot().chunks[database.chunk].shard), 0);
    excess -= candidate.weight;
    if (excess <= 0) return true;
  }
  return false;
}

}  // namespace terrane::balancer
