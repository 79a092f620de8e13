#include "document/geo/sphere/extent.h"

#include <algorithm>

namespace terrane::geo {

namespace {

// The full turns that bring `longitude` nearest to `goal`, as an angle.
double TurnsToward(double longitude, double goal) {
  return 2 * M_PI * std::rint((goal - longitude) / (2 * M_PI));
}

Pair MiddleOf(const Box& box) {
  return (box.low + box.high) * 0.5;
}

Box WithAllLongitudes(const Box& extent) {
  return {{-M_PI, std::max(extent.low.y, -M_PI_2)}, {M_PI, std::min(extent.high.y, M_PI_2)}};
}

double LatitudeNearestToPole(const Box& extent) {
  return std::max(-extent.low.y, extent.high.y);
}

}  // namespace

Box ExtentOf(const Point& point) {
  return Box().With(point.LongitudeLatitude());
}

Box ExtentOf(const Shape& shape) {
  Box extent = ExtentOf(shape.edges().front().from);
  double longitude = extent.low.x;
  bool spans_half_turn = false;
  for (const Edge& edge : shape.path(0)) {
    Pair end = edge.to.LongitudeLatitude();
    end.x += TurnsToward(end.x, longitude);
    // Then rounding may have chosen the wrong way around.
    spans_half_turn |= std::abs(end.x - longitude) > M_PI - 1e-9;
    longitude = end.x;
    extent = extent.With(end);
    // An edge that first rises and then falls has the top of its great circle.
    const Point normal = edge.Normal();
    const double first_rise = normal.Cross(edge.from).z, last_rise = normal.Cross(edge.to).z;
    if (first_rise * last_rise >= 0) continue;
    const double top = std::atan2(Pair{normal.x, normal.y}.Length(), std::abs(normal.z)) + 3 * kEpsilon;
    extent = extent.With({longitude, std::copysign(top, first_rise)});
  }
  extent.low.y -= 2 * kEpsilon;
  extent.high.y += 2 * kEpsilon;
  // A hole can have the pole, so the inside next to it must count as well.
  const bool goes_around = shape.path_count() > 1 && extent.high.x - extent.low.x > M_PI;
  if (goes_around || shape.HasInside({0, 0, 1})) extent.high.y = M_PI_2;
  if (goes_around || shape.HasInside({0, 0, -1})) extent.low.y = -M_PI_2;
  return spans_half_turn || LatitudeNearestToPole(extent) >= M_PI_2 ? WithAllLongitudes(extent) : extent;
}

Box JoinExtents(const Box& one, const Box& other) {
  if (one.low.x > one.high.x) return other;
  const Pair shift{TurnsToward(MiddleOf(other).x, MiddleOf(one).x), 0};
  return one.With(other.low + shift).With(other.high + shift);
}

Box WidenExtent(const Box& extent, double angle) {
  const double latitude = LatitudeNearestToPole(extent);
  if (latitude + angle >= M_PI_2) return WithAllLongitudes(extent.Widened(angle));
  const Pair margin{std::asin(std::min(std::sin(angle) / std::cos(latitude), 1.0)), angle};
  return {extent.low - margin, extent.high + margin};
}

double AngleToExtent(const Point& point, const Box& extent) {
  Pair place = point.LongitudeLatitude();
  place.x += TurnsToward(place.x, MiddleOf(extent).x);
  // The nearest point is on the nearest meridian: at the foot of the perpendicular, or at an end.
  const double longitude = extent.NearestTo(place).x;
  const double foot = std::atan2(point.z, Point::At({longitude, 0}).Dot(point));
  const auto angle_at = [&](double latitude) { return point.Angle(Point::At({longitude, latitude})); };
  return extent.Has({longitude, foot}) ? angle_at(foot) : std::min(angle_at(extent.low.y), angle_at(extent.high.y));
}

double RadiusOfExtent(const Box& extent) {
  const double around_pole = (1 + 2 * kEpsilon) * (M_PI_2 - std::max(extent.low.y, -extent.high.y));
  if (extent.high.x - extent.low.x > M_PI) return around_pole;
  const Point middle = Point::At(MiddleOf(extent));
  double chord = 0;
  for (const double longitude : {extent.low.x, extent.high.x}) {
    for (const double latitude : {extent.low.y, extent.high.y})
      chord = std::max(chord, (middle - Point::At({longitude, latitude})).Length());
  }
  return std::min(around_pole, 2 * std::asin(std::min(chord / 2, 1.0)));
}

}  // namespace terrane::geo
