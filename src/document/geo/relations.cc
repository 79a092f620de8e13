#include "document/geo/relations.h"

#include <algorithm>
#include <limits>
#include <set>

#include "document/geo/sphere/predicates.h"

namespace terrane::geo {

namespace {

// How the edges of two shapes meet.
struct Contact {
  bool exists() const { return crosses || !shared_vertices.empty(); }

  bool crosses = false;
  std::set<Point> shared_vertices;  // all of them, unless edges cross
};

Contact ContactOf(const Shape& one, const Shape& other) {
  if (one.edges().size() > other.edges().size()) return ContactOf(other, one);
  Contact contact;
  contact.crosses = std::ranges::any_of(one.edges(), [&](const Edge& edge) {
    return other.AnyEdgeNear(edge, [&](const Edge& near) {
      if (near.HasEnd(edge.from)) contact.shared_vertices.insert(edge.from);
      if (near.HasEnd(edge.to)) contact.shared_vertices.insert(edge.to);
      return EdgesCross(edge, near);
    });
  });
  return contact;
}

// Tests how the edges of `shape` lie in a polygon that they do not cross. That can change only at a shared vertex.
bool AnyEdgeLies(const Shape& shape, const Shape& polygon, const Contact& contact, bool (*test)(Shape::Sides)) {
  for (size_t i = 0; i < shape.path_count(); ++i) {
    const std::span<const Edge> path = shape.path(i);
    for (const Edge& edge : contact.exists() ? path : path.first(1)) {
      if (&edge != path.data() && !contact.shared_vertices.contains(edge.from)) continue;
      if (test(polygon.InsideBeside(edge))) return true;
    }
  }
  return false;
}

bool HasLine(const Shape& polygon, const Shape& line) {
  const Contact contact = ContactOf(polygon, line);
  return !contact.crosses &&
         !AnyEdgeLies(line, polygon, contact, [](Shape::Sides in) { return !in.left && !in.right; });
}

bool HasPolygon(const Shape& outer, const Shape& inner) {
  if (!outer.InsideBeside(inner.edges().front()).left) return false;
  const Contact contact = ContactOf(outer, inner);
  return !contact.crosses && !AnyEdgeLies(inner, outer, contact, [](Shape::Sides in) { return !in.left; }) &&
         !AnyEdgeLies(outer, inner, contact, [](Shape::Sides in) { return in.right; });
}

// A common edge or vertex is not enough.
bool ShareArea(const Shape& one, const Shape& other) {
  if (one.InsideBeside(other.edges().front()).left || other.InsideBeside(one.edges().front()).left) return true;
  const Contact contact = ContactOf(one, other);
  const auto is_inside = [](Shape::Sides in) { return in.left; };
  return contact.crosses || AnyEdgeLies(one, other, contact, is_inside) || AnyEdgeLies(other, one, contact, is_inside);
}

bool LineMeets(const Shape& line, const Shape& other) {
  return other.HasInside(line.edges().front().from) || ContactOf(line, other).exists();
}

bool IsOnAny(const Point& point, const std::vector<Shape>& shapes) {
  if (shapes.empty()) return false;
  const Square leaf = Square::LeafOf(point);
  return std::ranges::any_of(shapes, [&](const Shape& shape) { return shape.OverlapWith(leaf) != Overlap::kNone; });
}

bool SharePoint(const Geometry& one, const Geometry& other) {
  if (one.points.size() > other.points.size()) return SharePoint(other, one);
  std::set<uint64_t> leaves;
  for (const Point& point : one.points) leaves.insert(Square::LeafOf(point).id());
  return !leaves.empty() && std::ranges::any_of(other.points, [&](const Point& point) {
    return leaves.contains(Square::LeafOf(point).id());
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
  const auto is_met = [&](const Point& point) { return IsOnAny(point, large.polygons) || IsOnAny(point, large.lines); };
  return std::ranges::any_of(small.points, is_met) || AnyPair(small.lines, large.polygons, LineMeets);
}

}  // namespace

bool Covers(const Geometry& outer, const Geometry& inner) {
  const auto has_point = [&](const Point& point) { return IsOnAny(point, outer.polygons); };
  const auto has_line = [&](const auto& line) {
    return std::ranges::any_of(outer.polygons, [&](const auto& polygon) { return HasLine(polygon, line); });
  };
  const auto has_polygon = [&](const auto& small) {
    return std::ranges::any_of(outer.polygons, [&](const auto& polygon) { return HasPolygon(polygon, small); });
  };
  return inner.is_on_sphere() && std::ranges::all_of(inner.points, has_point) &&
         std::ranges::all_of(inner.lines, has_line) && std::ranges::all_of(inner.polygons, has_polygon);
}

bool Intersect(const Geometry& one, const Geometry& other) {
  return SharePoint(one, other) || MeetsLarger(one, other) || MeetsLarger(other, one) ||
         AnyPair(one.lines, other.lines, LineMeets) || AnyPair(one.polygons, other.polygons, ShareArea);
}

double AngleTo(const Point& from, const Geometry& geometry) {
  double least = std::numeric_limits<double>::infinity();
  for (const Point& point : geometry.points) least = std::min(least, from.Angle(point));
  for (const auto& line : geometry.lines) least = std::min(least, AngleToEdges(from, line.edges()));
  for (const auto& polygon : geometry.polygons)
    least = std::min(least, polygon.HasInside(from) ? 0 : AngleToEdges(from, polygon.edges()));
  return least;
}

}  // namespace terrane::geo
