#include "metadata/balancer/ledger.h"

#include <algorithm>

namespace terrane::balancer {
namespace {

// Parts of Policy::least_bytes: a collection is divided among all shards if each gets so much. Entries qualify sooner,
// because they have many requests for their size, and none of those asks all shards.
constexpr int64_t kLeastShareDivisor = 4;
constexpr int64_t kLeastShareOfEntriesDivisor = 256;
// Policy::least_bytes does not widen the band of shares beyond this.
constexpr int64_t kWidestSharePercent = 15;

void Count(const Chunk& chunk, int sign, ShardSums* sums) {
  sums->chunks += sign;
  sums->bytes += sign * chunk.bytes;
  sums->load += sign * static_cast<double>(chunk.load);
}

Band BandOf(double total, size_t shards, int64_t percent, int64_t least) {
  const double mean = total / static_cast<double>(std::max<size_t>(shards, 1));
  return {mean, std::max(mean * static_cast<double>(percent) / 100, static_cast<double>(least))};
}

}  // namespace

std::vector<UnitsOfCopy> GroupByCopy(const Snapshot& snapshot, std::vector<const Unit*> units) {
  const auto copy_of = [&](const Unit* unit) { return snapshot.chunks[unit->chunk].copy; };
  std::ranges::stable_sort(units, {}, copy_of);
  std::vector<UnitsOfCopy> copies;
  for (const Unit* const unit : units) {
    if (copies.empty() || copy_of(&copies.back().sum) != copy_of(unit)) copies.push_back({{}, {.chunk = unit->chunk}});
    copies.back().units.push_back(unit);
    copies.back().sum.bytes += unit->bytes;
    copies.back().sum.load += unit->load;
  }
  return copies;
}

Ledger::Ledger(const Snapshot& snapshot, const Policy& policy)
    : snapshot_(snapshot), policy_(policy), taken_(snapshot.chunks.size()), units_(snapshot.shards.size()) {
  splitting_load_.resize(snapshot.shards.size());
  shared_bytes_.resize(snapshot.shards.size());
  plan_.now.resize(snapshot.shards.size());
  plan_.after.resize(snapshot.shards.size());
  for (ChunkIndex i = 0; i < snapshot.chunks.size(); ++i) {
    const Chunk& chunk = snapshot.chunks[i];
    Count(chunk, 1, &plan_.now[chunk.shard]);
    Count(chunk, 1, &plan_.after[chunk.moving_to == kNoShard ? chunk.shard : chunk.moving_to]);
    const bool busy = chunk.busy || snapshot.CollectionOf(i).waits;
    if (busy && chunk.moving_to == kNoShard) splitting_load_[chunk.shard] += chunk.load;
    taken_[i] = busy || !snapshot.shards[chunk.shard].answers;
  }
  NumberZones();
  FindUnits();
  by_bytes_.resize(pools_.size());
  pools_of_shard_.resize(snapshot.shards.size());
  for (size_t pool = 0; pool < pools_.size(); ++pool) {
    for (const ShardIndex shard : pools_[pool]) {
      by_bytes_[pool].emplace(sums(shard).bytes, shard);
      pools_of_shard_[shard].push_back(pool);
    }
  }
  ShardSums total;
  for (ShardIndex shard = 0; shard < snapshot.shards.size(); ++shard) {
    if (!CountsForMean(shard)) continue;
    total.bytes += sums(shard).bytes;
    total.load += sums(shard).load;
  }
  plan_.bytes = BandOf(static_cast<double>(total.bytes), by_bytes().size(), policy.bytes_percent, policy.least_bytes);
  plan_.load = BandOf(total.load, by_bytes().size(), policy.load_percent, policy.least_load);
  for (ChunkIndex i = 0; i < snapshot.chunks.size(); ++i) {
    const Collection& collection = snapshot.CollectionOf(i);
    if ((collection.spread || collection.entries) && (i == 0 || !snapshot.HasNext(i - 1))) AddShares(i);
  }
}

// What the draining shards have will be on the others.
bool Ledger::CountsForMean(ShardIndex shard) const {
  return Takes(shard) || (snapshot_.shards[shard].answers && snapshot_.shards[shard].draining);
}

void Ledger::AddShares(ChunkIndex first) {
  const Collection& collection = snapshot_.CollectionOf(first);
  const int64_t shards = std::ssize(by_bytes());
  if (collection.off || !collection.zones.empty() || shards < 2) return;
  Shares shares{.bytes = std::vector<int64_t>(snapshot_.shards.size())};
  ShardSums total;
  for (ChunkIndex i = first; i == first || snapshot_.HasNext(i - 1); ++i) {
    const Chunk& chunk = snapshot_.chunks[i];
    const ShardIndex shard = chunk.moving_to == kNoShard ? chunk.shard : chunk.moving_to;
    shares.bytes[shard] += chunk.bytes;
    if (CountsForMean(shard)) Count(chunk, 1, &total);
  }
  const int64_t mean = total.bytes / shards;
  if (mean < policy_.least_bytes / (collection.entries ? kLeastShareOfEntriesDivisor : kLeastShareDivisor)) return;
  shares.band = BandOf(static_cast<double>(total.bytes), by_bytes().size(), policy_.bytes_percent,
                       std::min(policy_.least_bytes, mean * kWidestSharePercent / 100));
  shares.mean_load = total.load / static_cast<double>(shards);
  mean_shares_.bytes += mean;
  mean_shares_.load += shares.mean_load;
  for (size_t shard = 0; shard < shares.bytes.size(); ++shard) shared_bytes_[shard] += shares.bytes[shard];
  plan_.shares.emplace(snapshot_.chunks[first].collection, std::move(shares));
}

const Shares* Ledger::SharesOf(uint32_t collection) const {
  const auto found = plan_.shares.find(collection);
  return found == plan_.shares.end() ? nullptr : &found->second;
}

void Ledger::NumberZones() {
  std::map<std::string, int> numbers;
  zone_of_chunk_.assign(snapshot_.chunks.size(), kNoZone);
  for (ChunkIndex i = 0; i < snapshot_.chunks.size(); ++i) {
    const Zone* const zone = ZoneOf(snapshot_, i);
    if (zone == nullptr) continue;
    const auto [number, is_new] = numbers.try_emplace(zone->name, static_cast<int>(numbers.size()));
    if (is_new) zone_names_.push_back(zone->name);
    zone_of_chunk_[i] = number->second;
  }
  pools_.resize(numbers.size() + 1);
  for (ShardIndex shard = 0; shard < snapshot_.shards.size(); ++shard) {
    if (!Takes(shard)) continue;
    pools_[0].push_back(shard);
    for (const std::string& tag : snapshot_.shards[shard].tags) {
      const auto number = numbers.find(tag);
      if (number != numbers.end()) pools_[static_cast<size_t>(number->second - kNoZone)].push_back(shard);
    }
  }
}

void Ledger::FindUnits() {
  std::map<std::string_view, std::vector<ChunkIndex>> databases;
  for (ShardIndex shard = 0; shard < units_.size(); ++shard)
    units_[shard].reserve(static_cast<size_t>(plan_.now[shard].chunks));
  for (ChunkIndex i = 0; i < snapshot_.chunks.size(); ++i) {
    const Chunk& chunk = snapshot_.chunks[i];
    const Collection& collection = snapshot_.collections[chunk.collection];
    if (collection.unsharded) {
      databases[std::string_view(collection.name).substr(0, collection.name.find('.'))].push_back(i);
    } else if (IsFree(i)) {
      units_[chunk.shard].push_back({i, chunk.bytes, chunk.load, chunk.pinned, chunk.resting, collection.off});
    }
  }
  for (auto& [name, members] : databases) {
    const ShardIndex home = snapshot_.chunks[members.front()].shard;
    if (!std::ranges::all_of(members, [&](ChunkIndex i) { return IsFree(i) && snapshot_.chunks[i].shard == home; })) {
      scattered_.push_back(std::move(members));
      continue;
    }
    Unit& unit = units_[home].emplace_back(Unit{.chunk = members.front()});
    for (const ChunkIndex i : members) {
      const Chunk& chunk = snapshot_.chunks[i];
      unit = {unit.chunk,
              unit.bytes + chunk.bytes,
              unit.load + chunk.load,
              unit.pinned || chunk.pinned,
              unit.resting || chunk.resting,
              unit.off || snapshot_.CollectionOf(i).off};
    }
    followers_[unit.chunk].assign(members.begin() + 1, members.end());
  }
}

std::span<const Unit> Ledger::UnitsOn(ShardIndex shard, uint32_t collection) const {
  const auto place = [&](const Unit& unit) {
    return snapshot_.CollectionOf(unit.chunk).unsharded ? UINT32_MAX : snapshot_.chunks[unit.chunk].collection;
  };
  return {std::ranges::lower_bound(units_[shard], collection, {}, place),
          std::ranges::upper_bound(units_[shard], collection, {}, place)};
}

std::vector<ChunkIndex> Ledger::ChunksOf(const Unit& unit) const {
  std::vector<ChunkIndex> chunks;
  if (const auto followers = followers_.find(unit.chunk); followers != followers_.end()) chunks = followers->second;
  chunks.push_back(unit.chunk);
  return chunks;
}

bool Ledger::InZone(ShardIndex shard, int zone) const {
  const std::vector<std::string>& tags = snapshot_.shards[shard].tags;
  return zone == kNoZone || std::ranges::find(tags, zone_names_[static_cast<size_t>(zone)]) != tags.end();
}

Band Ledger::BytesBand(std::span<const ShardIndex> pool) const {
  int64_t total = 0;
  for (const ShardIndex shard : pool) total += SettledBytes(shard);
  return BandOf(static_cast<double>(total), pool.size(), policy_.bytes_percent, policy_.least_bytes);
}

Band Ledger::LoadBand(std::span<const ShardIndex> pool) const {
  double total = 0;
  for (const ShardIndex shard : pool) total += sums(shard).load;
  return BandOf(total, pool.size(), policy_.load_percent, policy_.least_load);
}

double Ledger::PercentOfDisk(ShardIndex index) const {
  const Shard& shard = snapshot_.shards[index];
  const int64_t used = shard.used_bytes + sums(index).bytes - plan_.now[index].bytes;
  return shard.disk_bytes == 0 ? 0 : 100 * static_cast<double>(used) / static_cast<double>(shard.disk_bytes);
}

bool Ledger::HasRoom(ShardIndex shard, int64_t bytes, int64_t percent) const {
  const auto disk = static_cast<double>(snapshot_.shards[shard].disk_bytes);
  return disk == 0 || PercentOfDisk(shard) + 100 * static_cast<double>(bytes) / disk <= static_cast<double>(percent);
}

int64_t Ledger::Room(ShardIndex shard, int64_t percent) const {
  const double free_percent = std::max(0.0, static_cast<double>(percent) - PercentOfDisk(shard));
  return static_cast<int64_t>(static_cast<double>(snapshot_.shards[shard].disk_bytes) * free_percent / 100);
}

bool Ledger::IsDivisible(ChunkIndex index) const {
  const Chunk& chunk = snapshot_.chunks[index];
  return !chunk.indivisible && !snapshot_.collections[chunk.collection].unsharded;
}

void Ledger::Shift(const Chunk& chunk, ShardIndex to) {
  for (const auto& [shard, sign] : {std::pair(chunk.shard, -1), std::pair(to, 1)}) {
    const int64_t before = sums(shard).bytes;
    Count(chunk, sign, &plan_.after[shard]);
    if (const auto shares = plan_.shares.find(chunk.collection); shares != plan_.shares.end()) {
      shares->second.bytes[shard] += sign * chunk.bytes;
      shared_bytes_[shard] += sign * chunk.bytes;
    }
    for (const size_t pool : pools_of_shard_[shard]) {
      auto entry = by_bytes_[pool].extract({before, shard});
      entry.value().first = sums(shard).bytes;
      by_bytes_[pool].insert(std::move(entry));
    }
  }
}

void Ledger::Add(const Step& step) {
  plan_.steps.push_back(step);
  taken_[step.chunk] = true;
  if (step.concerns_collection()) {
    for (ChunkIndex i = step.chunk; i == step.chunk || snapshot_.HasNext(i - 1); ++i) {
      taken_[i] = true;
      if (step.kind == Step::Kind::kUnspread) Shift(snapshot_.chunks[i], step.target);
    }
    return;
  }
  if (step.kind == Step::Kind::kSpread) AddShares(step.chunk);
  if (step.kind == Step::Kind::kSplit || step.kind == Step::Kind::kSpread) {
    splitting_load_[snapshot_.chunks[step.chunk].shard] += snapshot_.chunks[step.chunk].load;
    return;
  }
  Shift(snapshot_.chunks[step.chunk], step.target);
  if (step.kind == Step::Kind::kMerge) {
    taken_[step.chunk + 1] = true;
    Shift(snapshot_.chunks[step.chunk + 1], step.target);
    --plan_.after[step.target].chunks;
  }
  const auto followers = followers_.find(step.chunk);
  if (followers == followers_.end()) return;
  for (const ChunkIndex chunk : followers->second) {
    Step next = step;
    next.chunk = chunk;
    next.follows = true;
    Add(next);
  }
}

}  // namespace terrane::balancer
