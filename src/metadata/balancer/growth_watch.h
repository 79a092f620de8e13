// Tells from the sizes of a collection's chunks whether it grows only at its end, however slowly. Pure; not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

namespace terrane::balancer {

class GrowthWatch {
 public:
  struct Sizes {
    std::string border;  // where the last chunk begins
    int64_t before = 0;
    int64_t last = 0;
  };

  void Add(const Sizes& now) {
    const std::optional<Sizes> earlier = std::exchange(seen_, now);
    // A chunk with most documents would get most random keys too.
    if (!earlier || earlier->border != now.border || 2 * now.last > 3 * now.before) return;
    if (now.before <= earlier->before && now.last <= earlier->last) return;
    grown_before_ += std::max<int64_t>(0, now.before - earlier->before);
    grown_last_ += std::max<int64_t>(0, now.last - earlier->last);
    if (++growths_ % kGrowthsForAVerdict != 0) return;
    ascending_ = std::exchange(grown_last_, 0) > kClearFactor * std::exchange(grown_before_, 0);
  }
  bool ascending() const { return ascending_; }

 private:
  static constexpr int64_t kGrowthsForAVerdict = 16;
  static constexpr int64_t kClearFactor = 8;

  std::optional<Sizes> seen_;
  int64_t growths_ = 0;
  int64_t grown_before_ = 0;
  int64_t grown_last_ = 0;
  bool ascending_ = false;
};

}  // namespace terrane::balancer
