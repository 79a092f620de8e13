#include "document/geo/sphere/covering.h"

#include <algorithm>
#include <tuple>

#include "document/geo/sphere/extent.h"
#include "document/geo/sphere/predicates.h"

namespace terrane::geo {

namespace {

using OverlapOf = absl::FunctionRef<Overlap(const Square&)>;

// A square that its children might replace.
struct Divisible {
  // Large squares are divided first, and among them those that need few children.
  bool ComesBefore(const Divisible& other) const {
    return std::tuple(square.level(), needed, whole) < std::tuple(other.square.level(), other.needed, other.whole);
  }

  Square square;
  std::array<Overlap, 4> children{};
  size_t needed = 0;
  size_t whole = 0;
};

// A binary heap. Stored cells depend on how it orders equals, which the standard leaves open for std::priority_queue.
class DivisionQueue {
 public:
  size_t size() const { return heap_.size(); }
  bool empty() const { return heap_.empty(); }

  void Push(const Divisible& one) {
    heap_.push_back(one);
    Raise(heap_.size() - 1);
  }

  Divisible Pop() {
    const Divisible first = heap_.front();
    const size_t last = heap_.size() - 1;
    size_t gap = 0;
    for (size_t child = 1; child < last; child = 2 * gap + 1) {
      if (child + 1 < last && !heap_[child].ComesBefore(heap_[child + 1])) ++child;
      heap_[gap] = heap_[child];
      gap = child;
    }
    heap_[gap] = heap_[last];
    Raise(gap);
    heap_.pop_back();
    return first;
  }

 private:
  void Raise(size_t at) {
    for (; at > 0 && heap_[at].ComesBefore(heap_[(at - 1) / 2]); at = (at - 1) / 2)
      std::swap(heap_[at], heap_[(at - 1) / 2]);
  }

  std::vector<Divisible> heap_;
};

std::vector<Square> Refine(std::vector<Square> rough, OverlapOf region, size_t most) {
  std::vector<Square> chosen;
  DivisionQueue queue;
  const auto overlap_of = [&](const Square& square) {
    const Overlap overlap = region(square);
    return overlap == Overlap::kSome && square.level() == kLeafLevel ? Overlap::kAll : overlap;
  };
  const auto offer = [&](const Square& square, Overlap overlap) {
    Divisible next{square};
    for (int i = 0; i < 4; ++i) next.children[i] = overlap == Overlap::kSome ? overlap_of(square.Child(i)) : overlap;
    next.needed = 4 - std::ranges::count(next.children, Overlap::kNone);
    next.whole = std::ranges::count(next.children, Overlap::kAll);
    if (next.whole == 4) {
      chosen.push_back(square);
    } else if (next.needed > 0) {
      queue.Push(next);
    }
  };
  for (const Square& square : Simplified(std::move(rough))) offer(square, overlap_of(square));
  while (!queue.empty()) {
    const Divisible next = queue.Pop();
    if (next.needed > 1 && chosen.size() + queue.size() + next.needed > most) {
      chosen.push_back(next.square);
    } else {
      for (int i = 0; i < 4; ++i) offer(next.square.Child(i), next.children[i]);
    }
  }
  return Simplified(std::move(chosen));
}

// The squares that a region within a circle touches, at the last level where each is as wide as that circle.
std::vector<Square> SquaresAsWideAs(double radius, OverlapOf region) {
  constexpr double kLeastWidthAtLevel0 = 2 * M_SQRT2 / 3;
  const int level = std::clamp(std::ilogb(kLeastWidthAtLevel0 / radius), 1, kLeafLevel) - 1;
  std::vector<Square> found, waiting(kFaces);
  for (int face = 0; face < kFaces; ++face) waiting[face] = Square(face);
  while (!waiting.empty()) {
    const Square square = waiting.back();
    waiting.pop_back();
    if (region(square) == Overlap::kNone) continue;
    if (square.level() == level) {
      found.push_back(square);
    } else {
      for (int i = 0; i < 4; ++i) waiting.push_back(square.Child(i));
    }
  }
  return found;
}

bool LineEnters(const Shape& line, const Square& square) {
  const std::array<Edge, 4> sides = square.Sides();
  return line.AnyEdgeNear(square, [&](const Edge& edge) {
    return square.HasPoint(edge.from) || square.HasPoint(edge.to) || std::ranges::any_of(sides, [&](const Edge& side) {
             return edge.HasEnd(side.from) || EdgesCross(side, edge);
           });
  });
}

bool EndsWithSiblings(const std::vector<Square>& sorted) {
  if (sorted.size() < 4 || sorted.back().level() == 0) return false;
  const auto last = std::span(sorted).last(4);
  return std::ranges::count(last, last[3].level(), &Square::level) == 4 && last[3].Parent().Has(last[0]);
}

}  // namespace

std::vector<Square> Simplified(std::vector<Square> squares) {
  std::ranges::sort(squares, {}, &Square::id);
  std::vector<Square> kept;
  for (const Square& square : squares) {
    if (!kept.empty() && kept.back().Has(square)) continue;
    while (!kept.empty() && square.Has(kept.back())) kept.pop_back();
    kept.push_back(square);
    while (EndsWithSiblings(kept)) {
      kept.erase(kept.end() - 3, kept.end());
      kept.back() = kept.back().Parent();
    }
  }
  return kept;
}

std::vector<Square> CoverShape(const Shape& shape, size_t most) {
  const auto region = [&](const Square& square) { return shape.OverlapWith(square); };
  return Refine(shape.RoughCovering(), region, most);
}

std::vector<Square> CoverLineNarrowly(const Shape& line, size_t most) {
  const auto wide = [&](const Square& square) { return line.OverlapWith(square); };
  const auto narrow = [&](const Square& square) { return LineEnters(line, square) ? Overlap::kSome : Overlap::kNone; };
  return Refine(SquaresAsWideAs(RadiusOfExtent(ExtentOf(line)), wide), narrow, most);
}

std::vector<Square> CoverCircle(const Point& center, double angle, size_t most) {
  const auto region = [&](const Square& square) {
    if (square.AngleFrom(center) > angle) return Overlap::kNone;
    return M_PI - square.AngleFrom(-center) <= angle ? Overlap::kAll : Overlap::kSome;
  };
  return Refine(SquaresAsWideAs(angle, region), region, most);
}

}  // namespace terrane::geo
