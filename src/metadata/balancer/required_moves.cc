// Moves that a rule asks for, whatever they cost: databases, zones, drains and full disks.
#include <algorithm>
#include <optional>
#include <tuple>

#include "metadata/balancer/goals.h"

namespace terrane::balancer {
namespace {

// Finds places for units that must leave their shard.
class Placer {
 public:
  explicit Placer(Ledger* ledger) : ledger_(*ledger) {}

  // Adds a move, steps that make the unit smaller, or an obstacle. The target's disk stays within `percent`.
  void Place(const Unit& unit, Goal goal, int64_t percent) {
    if (unit.pinned) return ledger_.Add(Obstacle{Obstacle::Kind::kPinned, goal, unit.chunk});
    const std::optional<ShardIndex> target = Choose(unit, percent);
    if (!target) {
      if (Divide(unit, goal, percent)) return;
      const bool none = ledger_.Pool(ledger_.ZoneNumber(unit.chunk)).empty();
      return ledger_.Add(Obstacle{none ? Obstacle::Kind::kNoShard : Obstacle::Kind::kNoRoom, goal, unit.chunk});
    }
    last_ = Step{.goal = goal,
                 .chunk = unit.chunk,
                 .target = *target,
                 .of_source = ledger_.PercentOfDisk(ledger_.snapshot().chunks[unit.chunk].shard),
                 .of_target = ledger_.PercentOfDisk(*target)};
    ledger_.Add(*last_);
  }

 private:
  // Spreads a database or splits a chunk of a spread collection, if the other shards have room for the parts.
  bool Divide(const Unit& unit, Goal goal, int64_t percent) {
    const Collection& collection = ledger_.snapshot().CollectionOf(unit.chunk);
    const int64_t least = ledger_.policy().least_bytes;
    if (goal == Goal::kZone || unit.bytes < least || !(collection.unsharded || collection.spread)) return false;
    const ShardIndex source = ledger_.snapshot().chunks[unit.chunk].shard;
    int64_t all = 0;
    int64_t most = 0;
    for (const ShardIndex shard : ledger_.Pool(ledger_.ZoneNumber(unit.chunk))) {
      const int64_t room = shard == source ? 0 : ledger_.Room(shard, percent);
      all += room;
      most = std::max(most, room);
    }
    // Any part relieves a disk.
    const bool needs_all = goal == Goal::kDrain;
    if (most < least || all - promised_ < (needs_all ? unit.bytes : least)) return false;
    if (collection.unsharded) {
      if (!SpreadDownTo(ledger_, unit, needs_all ? most : unit.bytes - least, goal)) return false;
    } else {
      if (!ledger_.IsDivisible(unit.chunk)) return false;
      ledger_.Add(Step{
          .kind = Step::Kind::kSplit, .goal = goal, .chunk = unit.chunk, .of_source = ledger_.PercentOfDisk(source)});
    }
    promised_ += unit.bytes;
    return true;
  }

  // The target of the last unit of the same copy, unless that would pass the mean. Otherwise the shard with the least share,
  // or the emptiest one that is not hot.
  std::optional<ShardIndex> Choose(const Unit& unit, int64_t percent) {
    const Snapshot& snapshot = ledger_.snapshot();
    const Chunk& chunk = snapshot.chunks[unit.chunk];
    const int zone = ledger_.ZoneNumber(unit.chunk);
    const auto no_room = no_room_for_.find(zone);
    if (no_room != no_room_for_.end() && unit.bytes >= no_room->second) return std::nullopt;
    const auto may = [&](ShardIndex shard) {
      return shard != chunk.shard && ledger_.HasRoom(shard, unit.bytes, percent);
    };
    const auto stays_cool = [&](ShardIndex shard) {
      return unit.load == 0 || ledger_.sums(shard).load + unit.load <= ledger_.plan().load.high();
    };
    const Shares* const shares = ledger_.SharesOf(chunk.collection);
    if (last_ && snapshot.chunks[last_->chunk].copy == chunk.copy && ledger_.InZone(last_->target, zone)) {
      const ShardIndex shard = last_->target;
      const Band& band = shares != nullptr ? shares->band : ledger_.plan().bytes;
      const int64_t bytes = shares != nullptr ? shares->bytes[shard] : ledger_.sums(shard).bytes;
      if (may(shard) && stays_cool(shard) && static_cast<double>(bytes + unit.bytes) <= band.mean + band.width / 2)
        return shard;
    }
    if (shares != nullptr) {
      const auto rank = [&](ShardIndex shard) { return std::pair(!may(shard), shares->bytes[shard]); };
      if (const ShardIndex least = std::ranges::min(ledger_.Pool(zone), {}, rank); may(least)) return least;
    }
    constexpr int kShardsToTry = 16;
    std::optional<ShardIndex> emptiest;
    int tried = 0;
    for (const auto& [bytes, shard] : ledger_.by_bytes(zone)) {
      if (!may(shard)) continue;
      if (emptiest && static_cast<double>(bytes + unit.bytes) > ledger_.plan().bytes.high()) break;
      if (stays_cool(shard)) return shard;
      if (!emptiest) emptiest = shard;
      if (++tried == kShardsToTry) break;
    }
    if (!emptiest) no_room_for_[zone] = unit.bytes;
    return emptiest;
  }

  Ledger& ledger_;
  std::optional<Step> last_;            // move
  int64_t promised_ = 0;                // room for the parts of divided units
  std::map<int, int64_t> no_room_for_;  // by zone: the fewest bytes that have found no place
};

// Copy by copy, and in each the largest unit first too.
std::vector<Unit> LargestFirst(const Snapshot& snapshot, const std::vector<Unit>& units) {
  std::vector<const Unit*> all;
  all.reserve(units.size());
  for (const Unit& unit : units) all.push_back(&unit);
  std::vector<UnitsOfCopy> copies = GroupByCopy(snapshot, std::move(all));
  std::ranges::stable_sort(copies, std::greater(), [](const UnitsOfCopy& copy) { return copy.sum.bytes; });
  std::vector<Unit> sorted;
  for (UnitsOfCopy& copy : copies) {
    std::ranges::stable_sort(copy.units, std::greater(), &Unit::bytes);
    for (const Unit* const unit : copy.units) sorted.push_back(*unit);
  }
  return sorted;
}

// Where a pinned collection is, or else where one is moving, or else where the largest is. Null: all are leaving.
std::optional<ShardIndex> HomeOf(const Ledger& ledger, const std::vector<ChunkIndex>& members) {
  std::optional<ShardIndex> home;
  std::tuple<bool, bool, int64_t> best;
  for (const ChunkIndex member : members) {
    const Chunk& chunk = ledger.snapshot().chunks[member];
    const bool moves = chunk.moving_to != kNoShard;
    const ShardIndex shard = moves ? chunk.moving_to : chunk.shard;
    const std::tuple weight(chunk.pinned || ledger.snapshot().CollectionOf(member).off, moves, chunk.bytes);
    if (ledger.snapshot().shards[shard].draining || (home && weight <= best)) continue;
    home = shard;
    best = weight;
  }
  return home;
}

// If that home cannot take the others, all go to the emptiest shard that can.
std::optional<ShardIndex> HomeWithRoom(const Ledger& ledger, const std::vector<ChunkIndex>& members) {
  const std::vector<Chunk>& chunks = ledger.snapshot().chunks;
  const auto takes_all = [&](ShardIndex shard) {
    int64_t bytes = 0;
    for (const ChunkIndex i : members)
      bytes += chunks[i].shard == shard || chunks[i].moving_to == shard ? 0 : chunks[i].bytes;
    return ledger.HasRoom(shard, bytes, ledger.policy().disk_limit_percent);
  };
  const std::optional<ShardIndex> home = HomeOf(ledger, members);
  const bool is_bound =
      std::ranges::any_of(members, [&](ChunkIndex i) { return chunks[i].pinned || !ledger.IsFree(i); });
  if (home && (is_bound || takes_all(*home))) return home;
  for (const auto& [bytes, shard] : ledger.by_bytes()) {
    if (takes_all(shard)) return shard;
  }
  return home || ledger.by_bytes().empty() ? home : ledger.by_bytes().begin()->second;
}

}  // namespace

void UniteDatabases(Ledger& ledger, Scope scope) {
  const Snapshot& snapshot = ledger.snapshot();
  for (const std::vector<ChunkIndex>& members : ledger.scattered()) {
    const std::optional<ShardIndex> home = HomeWithRoom(ledger, members);
    bool follows = false;
    for (const ChunkIndex member : members) {
      const Chunk& chunk = snapshot.chunks[member];
      const bool drains = snapshot.shards[chunk.shard].draining;
      if (!ledger.IsFree(member) || chunk.shard == home || (scope == Scope::kDrains && !drains)) continue;
      if (snapshot.CollectionOf(member).off && !drains) continue;
      const Goal goal = drains ? Goal::kDrain : Goal::kDatabase;
      if (chunk.pinned) {
        ledger.Add(Obstacle{Obstacle::Kind::kPinned, goal, member});
      } else if (!home || !ledger.Takes(*home)) {
        ledger.Add(Obstacle{Obstacle::Kind::kNoShard, goal, member});
      } else if (!ledger.HasRoom(*home, chunk.bytes, ledger.policy().disk_limit_percent)) {
        ledger.Add(Obstacle{Obstacle::Kind::kNoRoom, goal, member});
      } else {
        ledger.Add(Step{.goal = goal, .chunk = member, .target = *home, .follows = std::exchange(follows, true)});
      }
    }
  }
}

void FollowZones(Ledger& ledger, Scope scope) {
  const Snapshot& snapshot = ledger.snapshot();
  if (std::ranges::all_of(snapshot.collections, [](const Collection& each) { return each.zones.empty(); })) return;
  Placer placer(&ledger);
  for (ShardIndex shard = 0; shard < snapshot.shards.size(); ++shard) {
    const bool drains = snapshot.shards[shard].draining;
    if (scope == Scope::kDrains && !drains) continue;
    for (const Unit& unit : ledger.UnitsOn(shard)) {
      if (unit.off && !drains) continue;
      if (ledger.IsDivisible(unit.chunk) && !ZoneBorderIn(snapshot, unit.chunk).empty()) {
        ledger.Add(Step{.kind = Step::Kind::kSplit, .goal = Goal::kZone, .chunk = unit.chunk});
      } else if (!drains && !ledger.InZone(shard, ledger.ZoneNumber(unit.chunk))) {
        placer.Place(unit, Goal::kZone, ledger.policy().disk_limit_percent);
      }
    }
  }
}

void Drain(Ledger& ledger) {
  std::vector<Unit> leaving;
  for (ShardIndex shard = 0; shard < ledger.snapshot().shards.size(); ++shard) {
    if (!ledger.snapshot().shards[shard].draining) continue;
    for (const Unit& unit : ledger.UnitsOn(shard)) {
      if (ledger.IsFree(unit.chunk)) leaving.push_back(unit);
    }
  }
  Placer placer(&ledger);
  for (const Unit& unit : LargestFirst(ledger.snapshot(), leaving))
    placer.Place(unit, Goal::kDrain, ledger.policy().disk_limit_percent);
}

void RelieveDisks(Ledger& ledger) {
  const int64_t comfortable = ledger.comfortable_percent();
  const std::vector<ShardIndex>& pool = ledger.Pool(Ledger::kNoZone);
  if (std::ranges::none_of(pool, [&](ShardIndex shard) { return ledger.HasRoom(shard, 0, comfortable); })) return;
  // While parts of a spread collection can leave a shard, its databases stay as they are.
  std::set<ShardIndex> has_parts;
  for (const Chunk& chunk : ledger.snapshot().chunks) {
    const Collection& collection = ledger.snapshot().collections[chunk.collection];
    if (collection.spread && chunk.bytes >= ledger.policy().least_bytes && !chunk.pinned && !collection.off)
      has_parts.insert(chunk.shard);
  }
  Placer placer(&ledger);
  for (ShardIndex shard = 0; shard < ledger.snapshot().shards.size(); ++shard) {
    if (const Shard& source = ledger.snapshot().shards[shard]; !source.answers || source.draining) continue;
    const auto is_full = [&] {
      return !ledger.HasRoom(shard, -ledger.snapshot().shards[shard].freeing_bytes, ledger.full_percent());
    };
    if (!is_full()) continue;
    for (const Unit& unit : LargestFirst(ledger.snapshot(), ledger.UnitsOn(shard))) {
      if (!is_full() || unit.bytes == 0) break;
      if (has_parts.contains(shard) && ledger.snapshot().CollectionOf(unit.chunk).unsharded) continue;
      if (ledger.IsFree(unit.chunk) && !unit.pinned && !unit.resting && !unit.off)
        placer.Place(unit, Goal::kDisk, comfortable);
    }
  }
}

}  // namespace terrane::balancer
