#include "shard/load_meter.h"

#include <algorithm>
#include <utility>

#include "common/base/random.h"
#include "migration/ownership/convert.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

constexpr size_t kSamplesInASecond = 800;
constexpr size_t kMostNewSamples = 4 * kSamplesInASecond;
constexpr size_t kLeastSamplesForAShape = 64;
constexpr std::chrono::seconds kLeastTimeForALoad(3);
constexpr std::chrono::seconds kLongestGap(5);

}  // namespace

void FindShape(const std::vector<std::string_view>& keys, v1::ChunkMeasure* measure) {
  if (keys.size() < kLeastSamplesForAShape) return;
  std::vector<std::string_view> sorted = keys;
  std::ranges::sort(sorted);
  const std::string_view median = sorted[sorted.size() / 2];
  const auto first = std::ranges::lower_bound(sorted, median);
  const auto end = std::ranges::upper_bound(sorted, median);
  if (2 * (end - first) >= std::ssize(sorted)) {
    measure->set_shape(v1::ChunkMeasure::ONE_KEY);
    return measure->set_key(std::string(median));
  }
  // Cut on the side of the median that gives the more equal halves.
  const bool after = first - sorted.begin() < sorted.end() - end;
  const std::string_view cut = after ? *end : median;
  // A cut helps only if the latest requests fall on both sides too.
  const size_t latest = keys.size() / 4;
  const auto below = static_cast<size_t>(std::count_if(keys.end() - static_cast<std::ptrdiff_t>(latest), keys.end(),
                                                       [&](std::string_view key) { return key < cut; }));
  const bool divides = 10 * std::min(below, latest - below) >= latest;
  measure->set_shape(divides ? v1::ChunkMeasure::SPREAD : v1::ChunkMeasure::WANDERING);
  if (divides) measure->set_key(std::string(cut));
}

bool LoadMeter::Wants() const {
  thread_local Random random(Random::SystemSeed());
  return random.OneIn(one_in_.load(std::memory_order_relaxed));
}

void LoadMeter::Add(CopyId copy, std::string_view key, bool one_key) {
  MutexLock lock(new_mutex_);
  if (new_.size() < kMostNewSamples) new_.push_back({copy, std::string(key), one_key});
}

void LoadMeter::Tick(MonotonicTime now, uint64_t requests, const Ownership& ownership) {
  Second second;
  {
    MutexLock lock(new_mutex_);
    second.samples.swap(new_);
  }
  const size_t count = second.samples.size();
  one_in_ = static_cast<uint32_t>(std::max<size_t>(1, (one_in_ * count + kSamplesInASecond / 2) / kSamplesInASecond));
  MutexLock lock(mutex_);
  second.began = std::exchange(ticked_, now);
  second.weight = static_cast<double>(requests) / static_cast<double>(std::max<size_t>(count, 1));
  if (now - second.began > kLongestGap) {
    // Another replica has led meanwhile.
    seconds_.clear();
    served_since_.clear();
  } else {
    seconds_.push_back(std::move(second));
  }
  while (!seconds_.empty() && seconds_.front().began < now - kWindow) seconds_.pop_front();
  std::map<CopyId, MonotonicTime> served;
  for (const OwnedChunk* chunk : ownership.All()) {
    if (chunk->state == ChunkState::kImporting || chunk->state == ChunkState::kReleased) continue;
    const auto known = served_since_.find(chunk->copy);
    served.emplace(chunk->copy, known == served_since_.end() ? now : known->second);
  }
  served_since_ = std::move(served);
}

v1::MeasureResponse LoadMeter::Measure(const Ownership& ownership) const {
  struct Seen {
    double requests = 0;
    size_t searches = 0;
    std::vector<std::string_view> keys;
  };
  MutexLock lock(mutex_);
  std::map<const OwnedChunk*, Seen> seen;
  for (const Second& second : seconds_) {
    for (const Sample& sample : second.samples) {
      const auto since = served_since_.find(sample.copy);
      if (since == served_since_.end() || second.began < since->second) continue;
      Seen& of_chunk = seen[ownership.At(sample.copy, sample.key)];
      of_chunk.requests += second.weight;
      if (sample.one_key) of_chunk.keys.push_back(sample.key);
      of_chunk.searches += sample.one_key ? 0 : 1;
    }
  }
  v1::MeasureResponse response;
  for (const OwnedChunk* chunk : ownership.All()) {
    v1::ChunkMeasure& measure = *response.add_chunks();
    measure.set_copy_id(chunk->copy.value());
    *measure.mutable_range() = ToProto(chunk->range);
    measure.set_bytes(chunk->digest.documents.bytes);
    const auto since = served_since_.find(chunk->copy);
    if (since == served_since_.end() || seconds_.empty()) continue;
    const std::chrono::duration<double> time = ticked_ - std::max(since->second, seconds_.front().began);
    if (time < kLeastTimeForALoad) continue;
    const Seen& of_chunk = seen[chunk];
    measure.set_requests_per_second(of_chunk.requests / time.count());
    if (of_chunk.keys.size() > of_chunk.searches) FindShape(of_chunk.keys, &measure);
  }
  return response;
}

}  // namespace terrane::shard
