#include "backup/restore_layout.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/status.h"

namespace terrane::tools {

RestoreLayout::RestoreLayout(const v1::ArchivedCatalog& saved, const TagsOfShards& shards)
    : same_number_(std::cmp_equal(shards.size(), saved.catalog().shards_size())) {
  for (const auto& [name, tags] : shards) all_.shards.push_back(name);
  TagsOfShards before;
  for (const std::string& name : saved.catalog().shards()) before.try_emplace(name);
  for (const auto& [name, tags] : saved.tags()) before[name].insert(tags.tags().begin(), tags.tags().end());
  FindZones(before, shards);
  FindSuccessors(before);
  if (shards.size() == 1) return;  // there is no choice
  for (const v1::Collection& collection : saved.catalog().collections()) {
    for (const v1::Zone& zone : collection.zones()) {
      if (zones_.contains(zone.name())) continue;
      status_.Update(FailedPrecondition(
          collection.name(), " has the zone ", zone.name(), ", but no shard of this cluster ",
          "belongs to it. Nothing was restored. Choose one: terrane shard tag SHARD --add ", zone.name()));
    }
  }
}

void RestoreLayout::FindZones(const TagsOfShards& saved, const TagsOfShards& shards) {
  for (const auto& [name, tags] : shards) {
    for (const std::string& tag : tags) zones_[tag].shards.push_back(name);
  }
  std::set<std::string> known;
  for (const auto& [name, tags] : saved) known.insert(tags.begin(), tags.end());
  const auto had = [&](const std::string& shard, const std::string& tag) {
    return saved.contains(shard) && saved.at(shard).contains(tag);
  };
  for (const auto& entry : shards) {
    const std::string& name = entry.first;
    const auto contradicts = [&](const std::string& tag) { return known.contains(tag) && !had(name, tag); };
    if (!saved.contains(name) || std::ranges::any_of(entry.second, contradicts)) continue;
    for (const std::string& tag : saved.at(name)) {
      if (!zones_.contains(tag)) new_tags_[name].insert(tag);
    }
  }
  for (const auto& [name, tags] : new_tags_) {
    for (const std::string& tag : tags) zones_[tag].shards.push_back(name);
  }
}

void RestoreLayout::FindSuccessors(const TagsOfShards& saved) {
  const auto fits = [&](const std::string& old, const std::string& shard) {
    return std::ranges::all_of(saved.at(old), [&](const std::string& tag) {
      return !zones_.contains(tag) || std::ranges::count(zones_.at(tag).shards, shard) > 0;
    });
  };
  std::set<std::string> unused(all_.shards.begin(), all_.shards.end());
  std::vector<std::string> waiting;
  for (const auto& [name, tags] : saved) {
    if (fits(name, name) && unused.erase(name) > 0) {
      successors_[name] = name;
    } else if (same_number_) {
      waiting.push_back(name);
    }
  }
  std::ranges::stable_sort(waiting, std::greater(), [&](const std::string& name) { return saved.at(name).size(); });
  for (const std::string& old : waiting) {
    const auto next = std::ranges::find_if(unused, [&](const std::string& shard) { return fits(old, shard); });
    if (next != unused.end()) successors_[old] = unused.extract(next).value();
  }
}

std::string RestoreLayout::SuccessorOf(const std::string& saved) const {
  const auto successor = successors_.find(saved);
  return successor == successors_.end() ? "" : successor->second;
}

const std::string& RestoreLayout::Place(const v1::Collection& collection, const v1::Chunk& chunk) {
  const auto successor = successors_.find(chunk.shard());
  if (successor != successors_.end() && (same_number_ || chunk.pinned())) return successor->second;
  const std::string& key = chunk.range().min();
  const auto zone = std::partition_point(collection.zones().begin(), collection.zones().end(), [&](const v1::Zone& z) {
    return !z.range().unbounded() && z.range().max() <= key;
  });
  const bool in_zone = zone != collection.zones().end() && zone->range().min() <= key && zones_.contains(zone->name());
  Turns& turns = in_zone ? zones_.at(zone->name()) : all_;
  return turns.shards[turns.next++ % turns.shards.size()];
}

}  // namespace terrane::tools
