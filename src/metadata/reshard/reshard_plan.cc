#include "metadata/reshard/reshard_plan.h"

#include <algorithm>
#include <utility>

namespace terrane::metadata {

std::map<std::string, std::vector<v1::ReshardEntry>> FillEntries(const ChunkTable& chunks,
                                                                 std::vector<v1::Change> changes, size_t entry_bytes) {
  // A shard stores sorted documents faster.
  std::vector<v1::Change*> sorted;
  sorted.reserve(changes.size());
  for (v1::Change& change : changes) sorted.push_back(&change);
  std::stable_sort(sorted.begin(), sorted.end(),
                   [](const v1::Change* a, const v1::Change* b) { return a->shard_key() < b->shard_key(); });
  std::map<std::string, std::vector<v1::ReshardEntry>> entries;
  std::map<std::string, size_t> bytes;  // of each shard's last entry
  for (v1::Change* const change : sorted) {
    const v1::Chunk& chunk = *chunks.Containing(change->shard_key());
    std::vector<v1::ReshardEntry>& list = entries[chunk.shard()];
    size_t& used = bytes[chunk.shard()];
    if (list.empty() || used >= entry_bytes) {
      list.emplace_back().set_kind(v1::ReshardEntry::FILL);
      list.back().set_collection_id(chunk.collection_id());
      used = 0;
    }
    auto& parts = *list.back().mutable_parts();
    if (parts.empty() || parts.rbegin()->copy_id() != chunk.copy_id()) parts.Add()->set_copy_id(chunk.copy_id());
    used += change->ByteSizeLong();
    *parts.rbegin()->add_changes() = std::move(*change);
  }
  return entries;
}

std::vector<std::string> SplitPointsOfSample(std::vector<std::string> keys, int chunks) {
  std::sort(keys.begin(), keys.end());
  std::vector<std::string> points;
  for (size_t i = 1; i < static_cast<size_t>(chunks) && !keys.empty(); ++i) {
    const std::string& key = keys[i * keys.size() / static_cast<size_t>(chunks)];
    if (key > (points.empty() ? keys.front() : points.back())) points.push_back(key);
  }
  return points;
}

bool IsTimeToSwitch(std::chrono::nanoseconds round, std::chrono::nanoseconds round_before,
                    std::chrono::milliseconds max_pause) {
  const bool still_shrinks = round < round_before * 3 / 4;
  return round <= max_pause / 4 && !still_shrinks;
}

std::chrono::milliseconds RestBeforeAttempt(uint32_t attempt) {
  return std::min<std::chrono::milliseconds>(std::chrono::seconds(attempt - 1), std::chrono::seconds(30));
}

}  // namespace terrane::metadata
