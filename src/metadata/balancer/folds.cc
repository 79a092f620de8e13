#include "metadata/balancer/folds.h"

#include <algorithm>
#include <limits>
#include <map>
#include <utility>

#include "common/base/strings.h"
#include "common/base/units.h"
#include "common/limits/batch_limits.h"

namespace terrane::balancer {
namespace {

struct StoredCopy {
  std::vector<ChunkIndex> chunks;
  int64_t bytes = 0;
  bool busy = false;

  // Small copies count as equal, because their fold costs little anyway.
  int64_t Weight() const { return std::max(bytes, 16 * kMegabyte); }
};

// Of one collection on one shard.
struct StoredCopies {
  std::map<uint32_t, StoredCopy> by_id;
  float still_seconds = std::numeric_limits<float>::max();
};

// The new copy lies beside the old ones for a while, and so do the files that sort its indexes.
int64_t RoomForAFold(const Shard& shard, const Policy& policy) {
  if (shard.disk_bytes == 0) return std::numeric_limits<int64_t>::max();
  return (shard.disk_bytes / 100 * policy.disk_limit_percent - shard.used_bytes) / 2;
}

// The smallest copies, but none that outweighs the others together. So each fold at least doubles the copy in which a
// document lies, and no document is rewritten often.
std::vector<const StoredCopy*> ChooseCopies(std::vector<const StoredCopy*> small, int64_t most_bytes) {
  std::ranges::stable_sort(small, {}, &StoredCopy::bytes);
  std::vector<const StoredCopy*> chosen;
  int64_t bytes = 0;
  int64_t weight = 0;
  size_t chunks = 0;
  for (const StoredCopy* copy : small) {
    if (bytes + copy->bytes > most_bytes || chunks + copy->chunks.size() > kMostMovesOfABatch) continue;
    chosen.push_back(copy);
    bytes += copy->bytes;
    weight += copy->Weight();
    chunks += copy->chunks.size();
  }
  for (; !chosen.empty() && 2 * chosen.back()->Weight() > weight; chosen.pop_back()) weight -= chosen.back()->Weight();
  return chosen;
}

Fold FoldOf(const StoredCopies& copies, const Shard& shard, const Policy& policy) {
  // So many cost each lookup more than a fold that comes too early would cost.
  constexpr size_t kManyCopies = 32;
  const int64_t largest = LargestCopy(shard, policy);
  std::vector<const StoredCopy*> small;
  for (const auto& [id, copy] : copies.by_id) {
    if (!copy.busy && 2 * copy.bytes <= largest && 2 * copy.chunks.size() <= kMostMovesOfABatch) small.push_back(&copy);
  }
  auto wait = static_cast<float>(policy.fold_after.count());
  if (small.size() >= kManyCopies) wait /= static_cast<float>(kManyCopies);
  if (copies.still_seconds < wait) return {};
  Fold fold;
  for (const StoredCopy* copy : ChooseCopies(std::move(small), std::min(largest, RoomForAFold(shard, policy)))) {
    fold.chunks.insert(fold.chunks.end(), copy->chunks.begin(), copy->chunks.end());
    fold.bytes += copy->bytes;
    ++fold.copies;
  }
  std::ranges::sort(fold.chunks);
  return fold;
}

// Sets `folding` to the number of shards that have a fold.
std::vector<bool> QuietShards(const Snapshot& snapshot, const std::vector<Step>& steps, int64_t* folding) {
  std::vector<bool> quiet;
  quiet.reserve(snapshot.shards.size());
  for (const Shard& shard : snapshot.shards) quiet.push_back(shard.answers && !shard.draining && !shard.fold_failed);
  std::vector<bool> folds(quiet.size());
  for (const Chunk& chunk : snapshot.chunks) {
    if (chunk.folding) folds[chunk.shard] = true;
    if (chunk.folding || chunk.moving_to != kNoShard) quiet[chunk.shard] = false;
    if (chunk.moving_to != kNoShard) quiet[chunk.moving_to] = false;
  }
  for (const Step& step : steps) {
    quiet[snapshot.chunks[step.chunk].shard] = false;
    if (step.target != kNoShard) quiet[step.target] = false;
  }
  *folding = std::count(folds.begin(), folds.end(), true);
  return quiet;
}

}  // namespace

std::vector<Fold> ChooseFolds(const Snapshot& snapshot, const Policy& policy, const std::vector<Step>& steps) {
  if (!snapshot.unsettled.empty()) return {};
  int64_t folding = 0;
  const std::vector<bool> quiet = QuietShards(snapshot, steps, &folding);
  std::vector<Fold> best(snapshot.shards.size());
  std::map<ShardIndex, StoredCopies> of_collection;
  for (ChunkIndex i = 0; i < snapshot.chunks.size(); ++i) {
    if (const Chunk& chunk = snapshot.chunks[i]; quiet[chunk.shard]) {
      StoredCopies& copies = of_collection[chunk.shard];
      copies.still_seconds = std::min(copies.still_seconds, chunk.still_seconds);
      StoredCopy& copy = copies.by_id[chunk.copy];
      copy.chunks.push_back(i);
      copy.bytes += chunk.bytes;
      copy.busy = copy.busy || chunk.busy;
    }
    if (snapshot.HasNext(i)) continue;
    for (const auto& [shard, copies] : std::exchange(of_collection, {})) {
      Fold fold = FoldOf(copies, snapshot.shards[shard], policy);
      fold.shard = shard;
      if (fold.copies > best[shard].copies) best[shard] = std::move(fold);
    }
  }
  std::erase_if(best, [](const Fold& fold) { return fold.copies < kLeastCopiesOfAFold; });
  std::ranges::stable_sort(best, std::greater(), &Fold::copies);
  best.resize(static_cast<size_t>(std::clamp<int64_t>(policy.moves_in_cluster - folding, 0, std::ssize(best))));
  return best;
}

std::string Describe(const Snapshot& snapshot, const Fold& fold) {
  return StrCat("folds ", fold.copies, " copies with ", FormatBytes(fold.bytes), " into one on ",
                snapshot.shards[fold.shard].name);
}

}  // namespace terrane::balancer
