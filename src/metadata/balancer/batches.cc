#include "metadata/balancer/batches.h"

#include <algorithm>
#include <map>

#include "common/base/strings.h"
#include "common/base/units.h"
#include "common/limits/batch_limits.h"

namespace terrane::balancer {

Batch ChooseBatch(const Snapshot& snapshot, const Policy& policy, const Turns& turns, std::span<const Step> steps,
                  const std::set<ChunkIndex>& left_out) {
  const Step& first = steps.front();
  const Chunk& first_chunk = snapshot.chunks[first.chunk];
  Batch batch{.steps = {first}, .bytes = first_chunk.bytes};
  if (!policy.batches || first.kind != Step::Kind::kMove || IsTiny(first_chunk)) return batch;
  batch.turns = std::min(turns.FreeOn(first.target), turns.FreeInCluster());
  const int64_t most_bytes = LargestCopy(snapshot.shards[first.target], policy);
  std::map<ShardIndex, int64_t> moves_from{{first_chunk.shard, 1}};
  for (const Step& step : steps.subspan(1)) {
    const Chunk& chunk = snapshot.chunks[step.chunk];
    if (step.kind != Step::Kind::kMove || step.target != first.target || step.goal != first.goal ||
        chunk.collection != first_chunk.collection || left_out.contains(step.chunk))
      continue;
    const int64_t free_turns = turns.FreeOn(chunk.shard);
    if (free_turns < batch.turns && moves_from[chunk.shard] >= free_turns) continue;
    if (batch.bytes + chunk.bytes > most_bytes || batch.steps.size() == kMostMovesOfABatch) {
      // A copy that leaves in one batch frees its files at once.
      if (chunk.copy == first_chunk.copy) break;
      for (; snapshot.chunks[batch.steps.back().chunk].copy == chunk.copy; batch.steps.pop_back())
        batch.bytes -= snapshot.chunks[batch.steps.back().chunk].bytes;
      break;
    }
    ++moves_from[chunk.shard];
    batch.steps.push_back(step);
    batch.bytes += chunk.bytes;
  }
  std::ranges::sort(batch.steps, {}, &Step::chunk);
  return batch;
}

std::string Describe(const Batch& batch) {
  const size_t others = batch.steps.size() - 1;
  return StrCat("It fills one copy with ", others, others == 1 ? " more chunk, " : " more chunks, ",
                FormatBytes(batch.bytes), " in all");
}

}  // namespace terrane::balancer
