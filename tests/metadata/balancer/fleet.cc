#include "metadata/balancer/fleet.h"

#include <algorithm>
#include <chrono>

#include "common/base/strings.h"

namespace terrane::balancer {
namespace {

constexpr int kCollections = 20;
constexpr double kUsualLoadOfAShard = 2500;
constexpr int64_t kMeanChunkBytes = 500 * kMegabyte;
constexpr int64_t kDiskBytes = 2'000'000 * kMegabyte;

std::string KeyOf(uint64_t number) {
  std::string key;
  for (int shift = 56; shift >= 0; shift -= 8) key.push_back(static_cast<char>(number >> shift));
  return key;
}
uint64_t NumberOf(const std::string& key) {
  uint64_t number = 0;
  for (const char byte : key) number = number << 8 | static_cast<unsigned char>(byte);
  return number;
}

}  // namespace

Fleet::Fleet(const Options& options) : options_(options), random_(options.seed) {
  AddShards(options.shards);
  const int each = options.chunks / kCollections;
  for (uint32_t c = 0; c < kCollections; ++c) {
    snapshot_.collections.push_back({.name = StrCat("fleet.c", c), .hashed = c % 2 == 0});
    for (int i = 0; i < each; ++i) {
      snapshot_.chunks.push_back({.min = KeyOf(UINT64_MAX / static_cast<uint64_t>(each) * static_cast<uint64_t>(i)),
                                  .collection = c,
                                  .copy = next_copy_++,
                                  .shard = static_cast<ShardIndex>(snapshot_.chunks.size() % snapshot_.shards.size()),
                                  .bytes = random_.Between(kMeanChunkBytes / 2, kMeanChunkBytes * 3 / 2),
                                  .shape = Shape::kSpread});
    }
  }
  MoveHotSpots(0);
}

void Fleet::AddShards(int count) {
  for (int i = 0; i < count; ++i)
    snapshot_.shards.push_back({.name = StrCat("s", snapshot_.shards.size() + 1), .disk_bytes = kDiskBytes});
}

ShardIndex Fleet::AnyShard() {
  while (true) {
    const auto shard = static_cast<ShardIndex>(random_.Below(snapshot_.shards.size()));
    if (InUse(shard)) return shard;
  }
}

void Fleet::DrainShards(int count) {
  for (int i = 0; i < count; ++i) snapshot_.shards[AnyShard()].draining = true;
}

void Fleet::LoseShards(int count) {
  for (int i = 0; i < count; ++i) snapshot_.shards[AnyShard()].answers = false;
  for (Chunk& chunk : snapshot_.chunks) {
    if (snapshot_.shards[chunk.shard].answers) continue;
    chunk.shard = AnyShard();
    chunk.copy = next_copy_++;
    chunk.bytes = 0;
  }
}

void Fleet::MoveHotSpots(int count) {
  const double usual = kUsualLoadOfAShard * options_.shards / options_.chunks / static_cast<double>(kMeanChunkBytes);
  for (Chunk& chunk : snapshot_.chunks) chunk.load = static_cast<float>(usual * static_cast<double>(chunk.bytes));
  for (int i = 0; i < count; ++i)
    snapshot_.chunks[random_.Below(snapshot_.chunks.size())].load += static_cast<float>(3 * kUsualLoadOfAShard);
}

std::vector<ShardSums> Fleet::Sums() const {
  std::vector<ShardSums> sums(snapshot_.shards.size());
  for (const Chunk& chunk : snapshot_.chunks) {
    sums[chunk.shard].bytes += chunk.bytes;
    sums[chunk.shard].load += chunk.load;
  }
  return sums;
}

int Fleet::ShardsInUse() const {
  int count = 0;
  for (ShardIndex shard = 0; shard < snapshot_.shards.size(); ++shard) count += InUse(shard) ? 1 : 0;
  return count;
}

int64_t Fleet::LeastBytesToMove() const {
  const std::vector<ShardSums> sums = Sums();
  int64_t total = 0;
  for (const ShardSums& shard : sums) total += shard.bytes;
  const int64_t mean = total / ShardsInUse();
  int64_t least = 0;
  for (ShardIndex shard = 0; shard < sums.size(); ++shard)
    least += std::max<int64_t>(0, sums[shard].bytes - (InUse(shard) ? mean : 0));
  return least;
}

Fleet::Spread Fleet::Measure() const {
  const std::vector<ShardSums> sums = Sums();
  double bytes = 0;
  double load = 0;
  for (const ShardSums& shard : sums) {
    bytes += static_cast<double>(shard.bytes);
    load += shard.load;
  }
  const double count = ShardsInUse();
  Spread spread{.least_bytes = count};
  for (ShardIndex shard = 0; shard < sums.size(); ++shard) {
    if (!InUse(shard)) continue;
    const double part = static_cast<double>(sums[shard].bytes) * count / bytes;
    spread = {std::max(spread.most_bytes, part), std::min(spread.least_bytes, part),
              std::max(spread.most_load, sums[shard].load * count / load)};
  }
  return spread;
}

void Fleet::Carry(const Plan& plan, std::vector<uint8_t>* moves, Outcome* outcome) {
  std::vector<Chunk>& chunks = snapshot_.chunks;
  std::vector<int> busy(snapshot_.shards.size());
  std::vector<Step::Kind> kinds(chunks.size(), Step::Kind::kMove);
  const auto move = [&](ChunkIndex index, ShardIndex to) {
    ++outcome->moves;
    outcome->moved_bytes += chunks[index].bytes;
    outcome->moved_twice += ++(*moves)[index] == 2 ? 1 : 0;
    chunks[index].shard = to;
    chunks[index].copy = next_copy_++;
  };
  for (const Step& step : plan.steps) {
    const ShardIndex source = chunks[step.chunk].shard;
    if (step.kind != Step::Kind::kSplit) {
      if (std::max(busy[source], busy[step.target]) >= options_.moves_in_a_round) continue;
      ++busy[source];
      ++busy[step.target];
      if (step.kind == Step::Kind::kMove) {
        move(step.chunk, step.target);
      } else if (chunks[step.chunk].copy != chunks[step.chunk + 1].copy) {
        outcome->merged_bytes += chunks[step.chunk].bytes + chunks[step.chunk + 1].bytes;
        chunks[step.chunk].shard = step.target;
        chunks[step.chunk].copy = next_copy_++;
      }
    }
    kinds[step.chunk] = step.kind;
  }
  std::vector<Chunk> next;
  std::vector<uint8_t> next_moves;
  next.reserve(chunks.size() + plan.steps.size());
  for (ChunkIndex i = 0; i < chunks.size(); ++i) {
    Chunk chunk = chunks[i];
    next_moves.push_back((*moves)[i]);
    if (kinds[i] == Step::Kind::kMerge) {
      ++outcome->merges;
      chunk.bytes += chunks[++i].bytes;
      chunk.load += chunks[i].load;
    } else if (kinds[i] == Step::Kind::kSplit) {
      ++outcome->splits;
      const uint64_t end = snapshot_.HasNext(i) ? NumberOf(chunks[i + 1].min) : UINT64_MAX;
      chunk.bytes /= 2;
      chunk.load /= 2;
      chunk.young = true;
      next.push_back(chunk);
      next_moves.push_back((*moves)[i]);
      chunk.min = KeyOf(NumberOf(chunk.min) + (end - NumberOf(chunk.min)) / 2);
    }
    next.push_back(std::move(chunk));
  }
  chunks = std::move(next);
  *moves = std::move(next_moves);
}

Fleet::Outcome Fleet::Settle(int most_rounds) {
  Outcome outcome;
  std::vector<uint8_t> moves(snapshot_.chunks.size());  // of each chunk, with those of the chunk that it was split from
  for (Chunk& chunk : snapshot_.chunks) chunk.young = false;
  for (; outcome.rounds < most_rounds; ++outcome.rounds) {
    course_.push_back(Measure());
    const std::vector<ShardSums> sums = Sums();
    for (ShardIndex shard = 0; shard < sums.size(); ++shard) snapshot_.shards[shard].used_bytes = sums[shard].bytes;
    const auto began = std::chrono::steady_clock::now();
    const Plan plan = MakePlan(snapshot_, policy_);
    const std::chrono::duration<double> took = std::chrono::steady_clock::now() - began;
    outcome.longest_plan_seconds = std::max(outcome.longest_plan_seconds, took.count());
    outcome.settled = plan.steps.empty();
    if (outcome.settled) break;
    Carry(plan, &moves, &outcome);
  }
  return outcome;
}

}  // namespace terrane::balancer
