#include "geo/relations.h"

#include <s2/s2boolean_operation.h>
#include <s2/s2cell.h>
#include <s2/s2closest_edge_query.h>
#include <s2/s2shape_index_region.h>

#include <algorithm>
#include <limits>

namespace terrane::geo {

namespace {

S2BooleanOperation::Options WithBoundaries() {
  S2BooleanOperation::Options options;
  options.set_polygon_model(S2BooleanOperation::PolygonModel::CLOSED);
  return options;
}

bool HasInPolygon(const Geometry& geometry, const S2Point& point) {
  return std::ranges::any_of(geometry.polygons, [&](const auto& polygon) {
    return polygon->Contains(point) || polygon->MayIntersect(S2Cell(point));
  });
}

bool SharePoint(const Geometry& one, const Geometry& other) {
  if (one.points.size() > other.points.size()) return SharePoint(other, one);
  std::vector<S2CellId> cells(one.points.begin(), one.points.end());
  std::sort(cells.begin(), cells.end());
  return !cells.empty() && std::ranges::any_of(other.points, [&](const S2Point& point) {
    return std::binary_search(cells.begin(), cells.end(), S2CellId(point));
  });
}

template <typename Some, typename Others, typename Test>
bool AnyPair(const Some& some, const Others& others, const Test& test) {
  return std::ranges::any_of(some, [&](const auto& one) {
    return std::ranges::any_of(others, [&](const auto& other) { return test(one, other); });
  });
}

// Whether a part of `small` meets a part of `large` that has more dimensions.
bool MeetsLarger(const Geometry& small, const Geometry& large) {
  return std::ranges::any_of(small.points, [&](const S2Point& point) { return HasInPolygon(large, point); }) ||
         AnyPair(small.points, large.lines,
                 [](const S2Point& point, const auto& line) {
                   return MakeS2ShapeIndexRegion(&line->index).MayIntersect(S2Cell(point));
                 }) ||
         AnyPair(small.lines, large.polygons, [](const auto& line, const auto& polygon) {
           return S2BooleanOperation::Intersects(polygon->index(), line->index, WithBoundaries());
         });
}

}  // namespace

bool Covers(const Geometry& outer, const Geometry& inner) {
  const auto has_point = [&](const S2Point& point) { return HasInPolygon(outer, point); };
  const auto has_line = [&](const auto& line) {
    return std::ranges::any_of(outer.polygons, [&](const auto& polygon) {
      return S2BooleanOperation::Contains(polygon->index(), line->index, WithBoundaries());
    });
  };
  const auto has_polygon = [&](const auto& small) {
    return std::ranges::any_of(outer.polygons, [&](const auto& polygon) { return polygon->Contains(*small); });
  };
  return inner.is_on_sphere() && std::ranges::all_of(inner.points, has_point) &&
         std::ranges::all_of(inner.lines, has_line) && std::ranges::all_of(inner.polygons, has_polygon);
}

bool Intersect(const Geometry& one, const Geometry& other) {
  return SharePoint(one, other) || MeetsLarger(one, other) || MeetsLarger(other, one) ||
         AnyPair(one.lines, other.lines,
                 [](const auto& a, const auto& b) { return S2BooleanOperation::Intersects(a->index, b->index); }) ||
         AnyPair(one.polygons, other.polygons, [](const auto& a, const auto& b) { return a->Intersects(*b); });
}

double AngleTo(const S2Point& from, const Geometry& geometry) {
  double least = std::numeric_limits<double>::infinity();
  const auto consider = [&](const S2ShapeIndex& index) {
    S2ClosestEdgeQuery::PointTarget target(from);
    least = std::min(least, S2ClosestEdgeQuery(&index).GetDistance(&target).radians());
  };
  for (const S2Point& point : geometry.points) least = std::min(least, from.Angle(point));
  for (const auto& line : geometry.lines) consider(line->index);
  for (const auto& polygon : geometry.polygons) consider(polygon->index());
  return least;
}

}  // namespace terrane::geo
