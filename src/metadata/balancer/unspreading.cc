// Chooses a collection whose spread has stopped paying and that fits on one shard with room to grow, or one that should get
// another key.
#include <algorithm>
#include <optional>
#include <string_view>
#include <vector>

#include "metadata/balancer/goals.h"

namespace terrane::balancer {
namespace {

// `first` is the collection's first chunk. nullopt: it stays.
std::optional<Step> UnspreadStep(const Ledger& ledger, ChunkIndex first) {
  const Snapshot& snapshot = ledger.snapshot();
  std::vector<int64_t> parts(snapshot.shards.size());
  int64_t bytes = 0;
  for (ChunkIndex i = first; i == first || snapshot.HasNext(i - 1); ++i) {
    if (!ledger.IsFree(i) || snapshot.chunks[i].pinned) return std::nullopt;
    parts[snapshot.chunks[i].shard] += snapshot.chunks[i].bytes;
    bytes += snapshot.chunks[i].bytes;
  }
  const ShardIndex of_database = snapshot.HomeOfDatabase(snapshot.CollectionOf(first).name);
  const ShardIndex home =
      of_database != kNoShard ? of_database : static_cast<ShardIndex>(std::ranges::max_element(parts) - parts.begin());
  int64_t whole = 0;
  for (const Unit& unit : ledger.UnitsOn(home)) whole += snapshot.CollectionOf(unit.chunk).unsharded ? unit.bytes : 0;
  // It could double before cache or disk demand another spread.
  const bool fits = whole + 2 * bytes <= snapshot.shards[home].cache_bytes &&
                    ledger.HasRoom(home, 2 * bytes, ledger.policy().disk_warn_percent);
  if (!fits || !ledger.Takes(home)) return std::nullopt;
  return Step{.kind = Step::Kind::kUnspread,
              .goal = Goal::kLoad,
              .chunk = first,
              .target = home,
              .of_source = static_cast<double>(bytes)};
}

// The shards hold the old documents and the new ones for a while.
std::optional<Step> RespreadStep(const Ledger& ledger, ChunkIndex first) {
  const Snapshot& snapshot = ledger.snapshot();
  int64_t bytes = 0;
  for (ChunkIndex i = first; i == first || snapshot.HasNext(i - 1); ++i) {
    if (!ledger.IsFree(i) || snapshot.chunks[i].pinned) return std::nullopt;
    bytes += snapshot.chunks[i].bytes;
  }
  if (!HasRoomForCopy(ledger, bytes)) return std::nullopt;
  return Step{.kind = Step::Kind::kRespread, .goal = Goal::kLoad, .chunk = first};
}

}  // namespace

bool HasRoomForCopy(const Ledger& ledger, int64_t bytes) {
  const auto& shards = ledger.Pool(Ledger::kNoZone);
  return !shards.empty() && std::ranges::all_of(shards, [&](ShardIndex shard) {
    return ledger.HasRoom(shard, bytes / std::ssize(shards), ledger.policy().disk_warn_percent);
  });
}

void ReviseSpreads(Ledger& ledger) {
  const Snapshot& snapshot = ledger.snapshot();
  if (!ledger.policy().spreads || snapshot.reshards) return;
  for (ShardIndex shard = 0; shard < snapshot.shards.size(); ++shard) {
    if (snapshot.shards[shard].draining && ledger.plan().now[shard].chunks > 0) return;
  }
  for (ChunkIndex i = 0; i < snapshot.chunks.size(); ++i) {
    const Collection& collection = snapshot.CollectionOf(i);
    const bool is_first = i == 0 || !snapshot.HasNext(i - 1);
    if (!is_first || collection.held || collection.off || !collection.zones.empty()) continue;
    const std::optional<Step> step = collection.long_unpaying  ? UnspreadStep(ledger, i)
                                     : collection.long_outdone ? RespreadStep(ledger, i)
                                                               : std::nullopt;
    if (step) return ledger.Add(*step);
  }
}

}  // namespace terrane::balancer
