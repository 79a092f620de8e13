#include "proxy/read/sorted_parts.h"

#include <algorithm>
#include <map>
#include <utility>

#include "proxy/route/routed_call.h"

namespace terrane::proxy {

bool SortedPart::Has(std::string_view shard_key) const {
  const auto next = std::ranges::partition_point(keys, [&](const KeyRange& range) { return range.min <= shard_key; });
  return next != keys.begin() && std::prev(next)->Contains(shard_key);
}

std::vector<SortedPart> SortedPartsOf(const routing::ChunkMap& map, CollectionId collection,
                                      const std::vector<KeyRange>& ranges) {
  std::vector<SortedPart> parts;
  std::map<ShardName, size_t> known;
  const routing::ChunkRoute* last = nullptr;
  for (const KeyRange& range : ranges) {
    for (std::string from = range.min;;) {
      const routing::ChunkRoute* const route = map.Find(collection, from);
      if (route == nullptr) {
        parts.emplace_back().chunks.push_back({.range = {from, range.max}, .copy = {}, .token = {}, .shard = {}});
        parts.back().keys.push_back({from, range.max});
        break;
      }
      const auto [place, added] = known.try_emplace(route->shard, parts.size());
      if (added) parts.emplace_back();
      if (std::exchange(last, route) != route) parts[place->second].chunks.push_back(*route);
      parts[place->second].keys.push_back(route->range.Intersect(range));
      if (!route->range.max || (range.max && *route->range.max >= *range.max)) break;
      from = *route->range.max;
    }
  }
  return parts;
}

std::vector<SortedPart> Divided(const routing::ChunkMap& map, CollectionId collection, const SortedPart& part) {
  std::vector<SortedPart> parts;
  if (part.again == SortedPart::Again::kAlone) {
    auto keys = part.keys.begin();
    for (int i = 0; i < std::ssize(part.chunks); ++i) {
      const bool is_alone = i == 0 || part.refused.empty() || std::ranges::binary_search(part.refused, i - 1);
      SortedPart& into = is_alone ? parts.emplace_back() : parts.front();
      const routing::ChunkRoute& chunk = into.chunks.emplace_back(part.chunks[i]);
      for (; keys != part.keys.end() && chunk.range.Contains(keys->min); ++keys) into.keys.push_back(*keys);
    }
  } else {
    parts = SortedPartsOf(map, collection, part.keys);
  }
  for (SortedPart& one : parts) one.after = part.after;
  return parts;
}

bool SetOthers(const routing::ChunkMap& map, CollectionId collection, const SortedPart& part,
               const routing::ChunkRoute& first, v1::ShardSortedRequest* request) {
  request->clear_others();
  const auto same = [&first](const routing::ChunkRoute& route, const routing::ChunkRoute& known) {
    return route.range == known.range && route.copy == known.copy && route.shard == first.shard;
  };
  if (!same(first, part.chunks.front())) return false;
  for (size_t i = 1; i < part.chunks.size(); ++i) {
    const routing::ChunkRoute* const route = map.Find(collection, part.chunks[i].range.min);
    if (route == nullptr || !same(*route, part.chunks[i])) return false;
    ToProto(collection, *route, request->add_others());
  }
  return true;
}

}  // namespace terrane::proxy
