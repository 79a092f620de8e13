// Projects the sphere from its center onto the six faces of a cube, where edges are straight. The faces lie toward x, y, z,
// -x, -y and -z. Coordinates on a face go from -1 to 1. Pure.
#pragma once

#include <optional>

#include "document/geo/sphere/point.h"

namespace terrane::geo {

// How far the result of EdgeOnFace can be off.
inline constexpr double kProjectionError = 9 * M_SQRT1_2 * kEpsilon;

int FaceOf(const Point& point);
// The result is on the cube, and so longer than 1.
Point FromFace(int face, Pair place);
// It can be beyond the border. nullopt: the point is in the other hemisphere.
std::optional<Pair> PointOnFace(int face, const Point& point);
// The part of the edge that is on the face, or within `margin` of it.
std::optional<Segment> EdgeOnFace(int face, const Edge& edge, double margin);

}  // namespace terrane::geo
