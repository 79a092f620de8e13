// Ranges of longitude (x) and latitude (y), in radians. Longitudes count on across the date line. Pure.
#pragma once

#include "document/geo/sphere/shape.h"

namespace terrane::geo {

Box ExtentOf(const Point& point);
Box ExtentOf(const Shape& shape);
// `one` may be empty.
Box JoinExtents(const Box& one, const Box& other);
// With all that is within the angle of it.
Box WidenExtent(const Box& extent, double angle);
// To its nearest point.
double AngleToExtent(const Point& point, const Box& extent);
// Of a circle around it, whose center is its middle or a pole.
double RadiusOfExtent(const Box& extent);

}  // namespace terrane::geo
