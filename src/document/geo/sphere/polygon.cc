#include "document/geo/sphere/polygon.h"

#include <algorithm>

#include "common/base/status.h"
#include "document/geo/sphere/predicates.h"
#include "document/geo/sphere/sweep.h"

namespace terrane::geo {

namespace {

// The area to the left of a ring is a hemisphere less the sum of its left turns. If rounding leaves a doubt, left wins.
bool IsSmallerOnLeft(const Path& ring) {
  constexpr double kErrorOfTurn = 11.25 * kEpsilon;
  long double turns = 0;
  Edge before{ring[ring.size() - 2], ring[0]};
  for (size_t i = 1; i < ring.size(); ++i) {
    const Edge edge{ring[i - 1], ring[i]};
    turns += Turn(before.from, edge.from, edge.to) * before.Normal().Angle(edge.Normal());
    before = edge;
  }
  return turns >= -kErrorOfTurn * static_cast<double>(ring.size() - 1);
}

}  // namespace

absl::StatusOr<Shape> MakePolygon(std::vector<Path> rings, bool follows_winding) {
  TERRANE_ASSIGN_OR_RETURN(const std::vector<Point> touches, FindTouchesOfRings(rings));
  for (size_t i = 0; i < rings.size(); ++i) {
    const bool means_left = follows_winding || IsSmallerOnLeft(rings[i]), is_hole = i > 0;
    if (means_left == is_hole) std::ranges::reverse(rings[i]);
  }
  Shape polygon = Shape::Polygon(rings);
  // A misplaced hole has the inside to its right. No edges cross, so that can change only where rings touch.
  for (size_t i = rings.size(); i-- > 0;) {
    const std::span<const Edge> ring = polygon.path(i);
    for (const Edge& edge : ring) {
      if (&edge != ring.data() && !std::binary_search(touches.begin(), touches.end(), edge.from)) continue;
      if (!polygon.InsideBeside(edge).left)
        return InvalidArgument("ring ", i, ": a hole must lie inside the first ring, and not inside another one");
    }
  }
  return polygon;
}

}  // namespace terrane::geo
