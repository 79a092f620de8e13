// A meridian turns around the sphere, and keeps the edges that it meets in their order. Before it reaches the first crossing,
// those two edges have become neighbors (the method of Shamos and Hoey).
#include "document/geo/sphere/sweep.h"

#include <algorithm>
#include <optional>
#include <set>

#include "common/base/status.h"
#include "document/geo/sphere/predicates.h"

namespace terrane::geo {

namespace {

// The pole of the meridians, and a point of the first one. They are too short to equal a vertex.
constexpr Point kSweepPole{0.3187, -0.4519, 0.8311};
constexpr Point kSweepStart{-0.7753, -0.6247, -0.0419};

// For points less than half a turn apart.
bool IsSweptBefore(const Point& a, const Point& b) {
  return Turn(kSweepPole, a, b) > 0;
}

class Sweep {
 public:
  explicit Sweep(std::span<const Path> rings) {
    for (size_t ring = 0; ring < rings.size(); ++ring) {
      const size_t first = corners_.size(), count = rings[ring].size() - 1;
      for (size_t i = 0; i < count; ++i) {
        const Point &from = rings[ring][i], &to = rings[ring][i + 1];
        corners_.push_back({from, IsSweptBefore(from, to) ? Edge{from, to} : Edge{to, from}, ring, i,
                            first + (i + count - 1) % count, IsSweptBefore(kSweepStart, from)});
      }
    }
    order_.reserve(corners_.size());
    for (Corner& corner : corners_) order_.push_back(&corner);
    std::ranges::stable_sort(order_, [](const Corner* a, const Corner* b) {
      return a->is_in_first_half != b->is_in_first_half ? a->is_in_first_half : IsSweptBefore(a->vertex, b->vertex);
    });
  }

  absl::StatusOr<std::vector<Point>> Run() {
    std::vector<Point> touches;
    for (size_t i = 1; i < order_.size(); ++i) {
      const Corner &a = *order_[i - 1], &b = *order_[i];
      if (a.vertex != b.vertex) continue;
      if (a.ring == b.ring)
        return InvalidArgument("ring ", a.ring, ": vertex ", b.number, " repeats vertex ", a.number);
      touches.push_back(a.vertex);
    }
    TERRANE_RETURN_IF_ERROR(GoAround());
    // The edges across the first meridian were missing at the start.
    if (!met_.empty()) TERRANE_RETURN_IF_ERROR(GoAround());
    std::sort(touches.begin(), touches.end());
    return touches;
  }

 private:
  struct Corner;
  struct IsFartherFromPole {
    bool operator()(const Corner* one, const Corner* other) const {
      const Edge &a = one->edge, &b = other->edge;
      if (a.from == b.from) return Turn(a.from, a.to, b.to) > 0;
      return IsSweptBefore(a.from, b.from) ? Turn(a.from, a.to, b.from) > 0 : Turn(b.from, b.to, a.from) < 0;
    }
  };
  using Met = std::set<const Corner*, IsFartherFromPole>;
  struct Corner {
    Point vertex;
    Edge edge;  // between it and the next vertex, in the direction of the sweep
    size_t ring;
    size_t number;
    size_t previous;  // in corners_
    bool is_in_first_half;
    std::optional<Met::iterator> place;
  };

  static absl::Status Fault(const Corner* a, std::string_view verb, const Corner* b) {
    if (a > b) std::swap(a, b);
    if (a->ring == b->ring) return InvalidArgument("ring ", a->ring, ": Edge ", a->number, verb, "edge ", b->number);
    return InvalidArgument("ring ", b->ring, ": Edge ", b->number, verb, "edge ", a->number, " of ring ", a->ring,
                           a->ring == 0 ? "; a hole must lie inside the first ring" : "");
  }

  absl::Status GoAround() {
    std::vector<Corner*> starting;
    for (size_t i = 0; i < order_.size(); ++i) {
      const Point& vertex = order_[i]->vertex;
      for (Corner* corner : {order_[i], &corners_[order_[i]->previous]}) {
        if (corner->edge.from == vertex) {
          starting.push_back(corner);
        } else if (corner->place) {
          TERRANE_RETURN_IF_ERROR(CheckWithPrevious(met_.erase(*corner->place)));
          corner->place.reset();
        }
      }
      // All edges that end at a vertex leave before others start there.
      if (i + 1 < order_.size() && order_[i + 1]->vertex == vertex) continue;
      for (Corner* corner : starting) TERRANE_RETURN_IF_ERROR(Enter(corner));
      starting.clear();
    }
    return absl::OkStatus();
  }

  absl::Status Enter(Corner* corner) {
    const auto [place, is_new] = met_.insert(corner);
    if (!is_new) return Fault(*place, " is the same as ", corner);
    corner->place = place;
    TERRANE_RETURN_IF_ERROR(CheckWithPrevious(place));
    return CheckWithPrevious(std::next(place));
  }

  absl::Status CheckWithPrevious(Met::iterator place) const {
    if (place == met_.begin() || place == met_.end()) return absl::OkStatus();
    const Corner *a = *std::prev(place), *b = *place;
    return EdgesCross(a->edge, b->edge) ? Fault(a, " crosses ", b) : absl::OkStatus();
  }

  std::vector<Corner> corners_;
  std::vector<Corner*> order_;
  Met met_;
};

}  // namespace

absl::StatusOr<std::vector<Point>> FindTouchesOfRings(std::span<const Path> rings) {
  return Sweep(rings).Run();
}

}  // namespace terrane::geo
