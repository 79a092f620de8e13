#include "document/geo/sphere/point.h"

#include <algorithm>

namespace terrane::geo {

namespace {

// A coordinate of (a - b) x (a + b), from the other two, with more digits on the way.
double WideCross(long double a1, long double a2, long double b1, long double b2) {
  return static_cast<double>((a1 - b1) * (a2 + b2) - (a2 - b2) * (a1 + b1));
}

// a * b - c * d, with all its digits even if the products nearly cancel.
double DifferenceOfProducts(double a, double b, double c, double d) {
  const double rounded = c * d;
  return std::fma(a, b, -rounded) - std::fma(c, d, -rounded);
}

// Adapted from S2 (see NOTICE). Stored indexes depend on its exact arithmetic: where an edge touches a circle that is larger
// than a hemisphere, the last bit decides whether a partial index with $centerSphere has the document.
double SquaredChordTo(const Point& point, const Edge& edge) {
  const Point to_start = edge.from - point, to_end = edge.to - point;
  const double to_ends = std::min(to_start.Squared(), to_end.Squared());
  const Point normal = edge.Normal(), forward = normal.Cross(point);
  if (to_start.Dot(forward) >= 0 || to_end.Dot(forward) <= 0) return to_ends;
  // The way leads down to the plane of the edge, and within it outward to the sphere.
  const double down = point.Dot(normal), outward = 1 - std::sqrt(forward.Squared() / normal.Squared());
  return std::min(to_ends, down * down / normal.Squared() + outward * outward);
}

}  // namespace

Point Point::At(Pair longitude_latitude) {
  // Only some compilers would join sin and cos into this call, which can round differently.
  Pair around, up;
  sincos(longitude_latitude.x, &around.y, &around.x);
  sincos(longitude_latitude.y, &up.y, &up.x);
  return {around.x * up.x, around.y * up.x, up.y};
}

Pair Point::LongitudeLatitude() const {
  return {std::atan2(y, x), std::atan2(z, Pair{x, y}.Length())};
}

int Point::LongestAxis() const {
  if (std::abs(z) >= std::max(std::abs(x), std::abs(y))) return 2;
  return std::abs(y) >= std::abs(x) ? 1 : 0;
}

// Adapted from S2 (see NOTICE), with its constants. Stored indexes depend on this direction: it decides whether a polygon has a
// vertex that is the corner of a square, and so whether the polygon's tree divides that square.
Point Point::Aside() const {
  const int axis = LongestAxis();
  return Cross({axis == 1 ? 1 : 0.012, axis == 2 ? 1 : 0.0053, axis == 0 ? 1 : 0.00457}).Unit();
}

// Adapted from S2 (see NOTICE). Stored indexes depend on its exact arithmetic, through EdgeOnFace and SquaredChordTo.
Point Edge::Normal() const {
  // Each way is accurate for results down to some length.
  constexpr double kLeastQuick = 4.00644e-15, kLeastWide = 5.0095e-19;
  const Point quick = (from - to).Cross(from + to);
  if (quick.Squared() >= kLeastQuick * kLeastQuick) return quick;
  const Point wide{WideCross(from.y, from.z, to.y, to.z), WideCross(from.z, from.x, to.z, to.x),
                   WideCross(from.x, from.y, to.x, to.y)};
  if (wide.Squared() >= kLeastWide * kLeastWide) return wide;
  const Point careful{DifferenceOfProducts(from.y, to.z, from.z, to.y),
                      DifferenceOfProducts(from.z, to.x, from.x, to.z),
                      DifferenceOfProducts(from.x, to.y, from.y, to.x)};
  if (careful != Point()) return careful;
  // The ends differ only in length. The smaller one is nudged to the north, as in Turn.
  return from < to ? Point{-to.y, to.x, 0} : Point{from.y, -from.x, 0};
}

double AngleToEdges(const Point& point, std::span<const Edge> edges) {
  double least = 4;
  for (const Edge& edge : edges) least = std::min(least, SquaredChordTo(point, edge));
  return 2 * std::asin(0.5 * std::sqrt(least));
}

}  // namespace terrane::geo
