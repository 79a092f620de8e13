#include "document/geo/sphere/cube.h"

#include <array>

namespace terrane::geo {

namespace {

struct FaceAxes {
  Point right;
  Point up;
  Point out;
};

constexpr std::array<FaceAxes, 6> kFaceAxes{{{{0, 1, 0}, {0, 0, 1}, {1, 0, 0}},
                                             {{-1, 0, 0}, {0, 0, 1}, {0, 1, 0}},
                                             {{-1, 0, 0}, {0, -1, 0}, {0, 0, 1}},
                                             {{0, 0, -1}, {0, -1, 0}, {-1, 0, 0}},
                                             {{0, 0, -1}, {1, 0, 0}, {0, -1, 0}},
                                             {{0, 1, 0}, {1, 0, 0}, {0, 0, -1}}}};

// Turns the cube so that the face is at z = 1.
Point SeenFrom(int face, const Point& point) {
  const FaceAxes& axes = kFaceAxes[face];
  return {axes.right.Dot(point), axes.up.Dot(point), axes.out.Dot(point)};
}

// Whether a + b >= c, without rounding.
bool SumReaches(double a, double b, double c) {
  const double sum = a + b, taken = sum - a;
  return sum != c ? sum > c : (a - (sum - taken)) + (b - taken) >= 0;
}

// Where a great circle leaves the face at z = 1. It heads for one corner, and passes on one of its sides.
Pair ExitOf(const Point& normal) {
  const Pair corner{normal.y > 0 ? 1.0 : -1.0, normal.x < 0 ? 1.0 : -1.0};
  const bool is_sideways = normal.x == 0 || (normal.y != 0 && !SumReaches(std::abs(normal.x), -std::abs(normal.y),
                                                                          corner.x * corner.y * normal.z));
  if (is_sideways) return {corner.x, -(corner.x * normal.x + normal.z) / normal.y};
  return {-(corner.y * normal.y + normal.z) / normal.x, corner.y};
}

}  // namespace

int FaceOf(const Point& point) {
  const int axis = point.LongestAxis();
  return kFaceAxes[axis].out.Dot(point) < 0 ? axis + 3 : axis;
}

Point FromFace(int face, Pair place) {
  const FaceAxes& axes = kFaceAxes[face];
  return axes.out + axes.right * place.x + axes.up * place.y;
}

std::optional<Pair> PointOnFace(int face, const Point& point) {
  const Point seen = SeenFrom(face, point);
  return seen.z > 0 ? std::optional(Pair{seen.x / seen.z, seen.y / seen.z}) : std::nullopt;
}

// Adapted from S2 (see NOTICE). Stored indexes depend on its exact arithmetic: if an edge leaves the face and passes the corner
// of a square closely, the last bit decides whether that square is among the polygon's cells.
std::optional<Segment> EdgeOnFace(int face, const Edge& edge, double margin) {
  std::optional<Pair> from = PointOnFace(face, edge.from), to = PointOnFace(face, edge.to);
  if (!from && !to) return std::nullopt;
  const double reach = 1 + margin;
  if (from && to) {
    if (FaceOf(edge.from) == face && FaceOf(edge.to) == face) return Segment{*from, *to};
    if (!Box::Around(*from, *to).Meets({{-2, -2}, {2, 2}})) return std::nullopt;
  }
  const Point normal = SeenFrom(face, edge.Normal()), shrunk{normal.x * reach, normal.y * reach, normal.z};
  if (!SumReaches(std::abs(shrunk.x), std::abs(shrunk.y), std::abs(shrunk.z))) return std::nullopt;

  // Moves an end to the place where the great circle leaves the face, if the edge gets that far.
  enum class Exit { kFound, kAfterEdge, kBeforeEdge };
  const auto cut = [&](const Point& start, const Point& end, double direction, std::optional<Pair>& place) {
    if (place && std::max(std::abs(place->x), std::abs(place->y)) <= 1 - kProjectionError) return Exit::kFound;
    const Pair exit = ExitOf(shrunk * direction) * reach;
    const auto beyond = [&](const Point& point) {
      const Point seen = SeenFrom(face, point);
      return (Point{exit.x, exit.y, 1} - seen).Dot(normal.Unit().Cross(seen)) * direction;
    };
    if (beyond(start) < 0) return Exit::kBeforeEdge;
    if (beyond(end) > 0) return Exit::kAfterEdge;
    place = exit;
    return Exit::kFound;
  };
  const auto [better, worse] = std::minmax({cut(edge.from, edge.to, 1, to), cut(edge.to, edge.from, -1, from)});
  if (!from || !to || (worse == Exit::kBeforeEdge && better != Exit::kFound)) return std::nullopt;
  return Segment{*from, *to};
}

}  // namespace terrane::geo
