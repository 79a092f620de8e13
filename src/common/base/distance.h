// How far another process is away, and which of several count as equally near. Pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <string>
#include <utility>
#include <vector>

namespace terrane {

// A round trip.
using Distance = std::chrono::microseconds;
inline constexpr Distance kUnknownDistance = std::chrono::seconds(10);
// Takes host:port. Must not block.
using DistanceOf = std::function<Distance(const std::string& endpoint)>;

// The buildings of one region lie within this margin.
inline bool IsAsNear(Distance distance, Distance nearest) {
  return distance <= nearest + std::chrono::milliseconds(5);
}

// Equally near ones keep their order.
template <typename Item, typename Measure>
void SortNearestFirst(std::vector<Item>* items, const Measure& measure) {
  std::vector<std::pair<Distance, Item>> measured;
  measured.reserve(items->size());
  for (const Item& item : *items) measured.emplace_back(measure(item), item);
  for (auto rest = measured.begin(); rest != measured.end();) {
    const Distance nearest =
        std::ranges::min_element(rest, measured.end(), {}, &std::pair<Distance, Item>::first)->first;
    rest = std::stable_partition(rest, measured.end(), [&](const auto& one) { return IsAsNear(one.first, nearest); });
  }
  for (size_t i = 0; i < measured.size(); ++i) (*items)[i] = std::move(measured[i].second);
}

}  // namespace terrane
