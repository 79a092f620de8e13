// Splits chunks that are too large to move in good time, and merges neighbours that are small and idle.
#include <algorithm>

#include "metadata/balancer/goals.h"

namespace terrane::balancer {
namespace {

// New hashed collections have so many. Fewer would spread new data badly, and are not worth a move.
constexpr int64_t kChunksToKeepOnAShard = 4;

const Band& BandFor(const Ledger& ledger, const Chunk& chunk) {
  const Shares* const shares = ledger.SharesOf(chunk.collection);
  return shares != nullptr ? shares->band : ledger.plan().bytes;
}

// A merged chunk fits into both bands, so that no goal splits it again.
bool AreSmallAndIdle(const Ledger& ledger, const Chunk& left, const Chunk& right) {
  const int64_t largest = LargestChunk(ledger.snapshot().collections[left.collection], ledger.policy());
  const double most = std::min(static_cast<double>(largest) / 4, BandFor(ledger, left).width / 2);
  return static_cast<double>(left.bytes + right.bytes) <= most &&
         left.load + right.load <= ledger.plan().load.width / 10;
}

bool MayMerge(const Ledger& ledger, ChunkIndex index) {
  const Chunk& chunk = ledger.snapshot().chunks[index];
  const Collection& collection = ledger.snapshot().CollectionOf(index);
  if (collection.off || collection.never_merge) return false;
  return ledger.IsFree(index) && !chunk.pinned && !chunk.young && !chunk.resting && ledger.Takes(chunk.shard);
}

// Whether the smaller chunk can join the larger one without a new imbalance.
bool MayJoin(const Ledger& ledger, const Chunk& smaller, const Chunk& larger) {
  if (!ledger.HasRoom(larger.shard, smaller.bytes + larger.bytes, ledger.comfortable_percent())) return false;
  const Band& band = BandFor(ledger, smaller);
  const Shares* const shares = ledger.SharesOf(smaller.collection);
  const auto bytes_on = [&](ShardIndex shard) {
    return shares != nullptr ? shares->bytes[shard] : ledger.SettledBytes(shard);
  };
  return smaller.shard == larger.shard || (static_cast<double>(bytes_on(larger.shard) + smaller.bytes) <= band.high() &&
                                           static_cast<double>(bytes_on(smaller.shard) - smaller.bytes) >= band.low());
}

}  // namespace

void SplitLargeChunks(Ledger& ledger) {
  const std::vector<Chunk>& chunks = ledger.snapshot().chunks;
  for (ChunkIndex i = 0; i < chunks.size(); ++i) {
    const Collection& collection = ledger.snapshot().CollectionOf(i);
    if (chunks[i].bytes > LargestChunk(collection, ledger.policy()) && !collection.off && ledger.IsFree(i) &&
        ledger.IsDivisible(i))
      ledger.Add(Step{.kind = Step::Kind::kSplit, .goal = Goal::kSize, .chunk = i});
  }
}

void MergeSmallChunks(Ledger& ledger) {
  const Snapshot& snapshot = ledger.snapshot();
  const int64_t enough = kChunksToKeepOnAShard * static_cast<int64_t>(ledger.by_bytes().size());
  std::vector<int64_t> counts(snapshot.collections.size());
  for (ChunkIndex i = 0; i < snapshot.chunks.size(); ++i) {
    ++counts[snapshot.chunks[i].collection];
    // Two busy neighbours may be merging already.
    if (snapshot.chunks[i].busy && snapshot.HasNext(i) && snapshot.chunks[i + 1].busy) ++i;
  }
  for (ChunkIndex i = 0; i < snapshot.chunks.size(); ++i) {
    if (!snapshot.HasNext(i)) continue;
    const Chunk& left = snapshot.chunks[i];
    const Chunk& right = snapshot.chunks[i + 1];
    if (!AreSmallAndIdle(ledger, left, right) || !MayMerge(ledger, i) || !MayMerge(ledger, i + 1) ||
        ZoneOf(snapshot, i) != ZoneOf(snapshot, i + 1))
      continue;
    const bool is_free = left.copy == right.copy;
    if (counts[left.collection] <= enough && (!is_free || snapshot.collections[left.collection].hashed)) continue;
    const Chunk& larger = left.bytes >= right.bytes ? left : right;
    if (!is_free && !MayJoin(ledger, &larger == &left ? right : left, larger)) continue;
    ledger.Add(Step{.kind = Step::Kind::kMerge, .goal = Goal::kSize, .chunk = i, .target = larger.shard});
    --counts[left.collection];
  }
}

}  // namespace terrane::balancer
