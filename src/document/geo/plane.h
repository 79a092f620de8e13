// Points and boxes on a plane. Pure.
#pragma once

#include <algorithm>
#include <cmath>
#include <limits>

namespace terrane::geo {

struct Pair {
  double& operator[](int axis) { return axis == 0 ? x : y; }
  double operator[](int axis) const { return axis == 0 ? x : y; }
  Pair operator+(Pair other) const { return {x + other.x, y + other.y}; }
  Pair operator-(Pair other) const { return {x - other.x, y - other.y}; }
  Pair operator*(double factor) const { return {x * factor, y * factor}; }
  // Positive if `other` points to the left of this one.
  double Cross(Pair other) const { return x * other.y - y * other.x; }
  double Length() const { return std::sqrt(x * x + y * y); }

  double x = 0;
  double y = 0;
};

// With its border. It is empty at first.
struct Box {
  static constexpr double kFar = std::numeric_limits<double>::infinity();

  static Box Around(Pair a, Pair b) { return Box{a, a}.With(b); }
  Box With(Pair p) const {
    return {{std::min(low.x, p.x), std::min(low.y, p.y)}, {std::max(high.x, p.x), std::max(high.y, p.y)}};
  }
  Box Widened(double margin) const { return {low - Pair{margin, margin}, high + Pair{margin, margin}}; }
  Pair NearestTo(Pair p) const { return {std::clamp(p.x, low.x, high.x), std::clamp(p.y, low.y, high.y)}; }
  bool Has(Pair p) const { return Meets({p, p}); }
  bool Meets(const Box& other) const {
    return low.x <= other.high.x && other.low.x <= high.x && low.y <= other.high.y && other.low.y <= high.y;
  }

  Pair low{kFar, kFar};
  Pair high{-kFar, -kFar};
};

struct Segment {
  bool Meets(const Box& box) const {
    if (!box.Meets(Box::Around(from, to))) return false;
    const auto side = [this](Pair corner) { return (to - from).Cross(corner - from); };
    const auto [least, most] =
        std::minmax({side(box.low), side(box.high), side({box.low.x, box.high.y}), side({box.high.x, box.low.y})});
    return least <= 0 && most >= 0;
  }

  Pair from;
  Pair to;
};

}  // namespace terrane::geo
