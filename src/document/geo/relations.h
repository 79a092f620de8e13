// How geometries on the sphere lie to each other. Points in one leaf cell, which is about a centimeter wide, are the same. Pure.
#pragma once

#include "document/geo/geometry.h"

namespace terrane::geo {

// Whether each part of `inner` lies in a polygon of `outer`, with its boundary.
bool Covers(const Geometry& outer, const Geometry& inner);
bool Intersect(const Geometry& one, const Geometry& other);
// In radians, to the nearest point of the geometry. Infinite if that is not on the sphere.
double AngleTo(const Point& from, const Geometry& geometry);

}  // namespace terrane::geo
