// Points and edges on the sphere of radius 1, and the angles between them, in radians. Pure.
//
// Indexes store cells that the files of this folder compute. So the order of their arithmetic and their tolerances belong to
// the format of an index; tests/document/geo notices a change.
#pragma once

#include <cmath>
#include <compare>
#include <limits>
#include <span>

#include "document/geo/plane.h"

namespace terrane::geo {

inline constexpr double kEpsilon = std::numeric_limits<double>::epsilon();
inline constexpr double kDegree = M_PI / 180;

// A vector from the center. x points to longitude 0 on the equator, and z to the north pole.
struct Point {
  static Point At(Pair longitude_latitude);
  Pair LongitudeLatitude() const;

  auto operator<=>(const Point&) const = default;  // NOLINT(modernize-use-nullptr): it sees a generated 0
  Point operator-() const { return {-x, -y, -z}; }
  Point operator+(const Point& p) const { return {x + p.x, y + p.y, z + p.z}; }
  Point operator-(const Point& p) const { return {x - p.x, y - p.y, z - p.z}; }
  Point operator*(double factor) const { return {x * factor, y * factor, z * factor}; }
  double Dot(const Point& p) const { return x * p.x + y * p.y + z * p.z; }
  Point Cross(const Point& p) const { return {y * p.z - z * p.y, z * p.x - x * p.z, x * p.y - y * p.x}; }
  double Squared() const { return Dot(*this); }
  double Length() const { return std::sqrt(Squared()); }
  Point Unit() const { return *this * (1 / Length()); }
  double Angle(const Point& p) const { return std::atan2(Cross(p).Length(), Dot(p)); }
  // 0 for x, 1 for y, 2 for z. The last one wins a tie.
  int LongestAxis() const;
  // Some point that is a quarter turn away.
  Point Aside() const;

  double x = 0;
  double y = 0;
  double z = 0;
};

// The shorter way between two points that are neither equal nor opposite.
struct Edge {
  // Stands on the plane of the edge, to its left. Its direction is accurate however near the ends are.
  Point Normal() const;
  bool HasEnd(const Point& point) const { return from == point || to == point; }

  Point from;
  Point to;
};

// To the nearest point of the edges. Near a half turn it can be wrong by 5e-8.
double AngleToEdges(const Point& point, std::span<const Edge> edges);

}  // namespace terrane::geo
