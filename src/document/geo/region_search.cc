// $geoWithin and $geoIntersects.
#include <algorithm>
#include <cmath>

#include "common/base/status.h"
#include "document/geo/cells.h"
#include "document/geo/relations.h"
#include "document/geo/searches.h"

namespace terrane::geo {

namespace {

using document::Grid;
using document::ValueView;
using ParsedRegion = absl::StatusOr<std::shared_ptr<const document::GeoSearch>>;

class Region : public document::GeoSearch {
 public:
  bool Matches(ValueView location) const final {
    if (!location.IsContainer()) return false;
    const absl::StatusOr<Geometry> stored = ParseGeometry(location, Origin::kDocument);
    return stored.ok() && Has(*stored);
  }

 private:
  virtual bool Has(const Geometry& stored) const = 0;
};

class ShapeRegion final : public Region {
 public:
  ShapeRegion(Geometry shape, bool covers) : shape_(std::move(shape)), covers_(covers) {}
  std::optional<CellRanges> Cells(const Grid& grid, bool only_leaves) const override {
    return CellsAround(shape_, grid, only_leaves);
  }

 private:
  bool Has(const Geometry& stored) const override {
    return covers_ ? Covers(shape_, stored) : Intersect(shape_, stored);
  }

  const Geometry shape_;
  const bool covers_;
};

class CapRegion final : public Region {
 public:
  CapRegion(const Point& center, double angle) : center_(center), angle_(angle) {}
  std::optional<CellRanges> Cells(const Grid& grid, bool only_leaves) const override {
    return CellsAround(center_, angle_, grid, only_leaves);
  }

 private:
  // The farthest point of a shape is the nearest to the opposite side.
  bool Has(const Geometry& stored) const override {
    return (stored.pair ? AngleTo(center_, stored) : M_PI - AngleTo(-center_, stored)) <= angle_;
  }

  const Point center_;
  const double angle_;
};

// It holds only points.
class FlatRegion final : public Region {
 public:
  FlatRegion(const Box& bound, std::function<bool(Pair)> test) : bound_(bound), test_(std::move(test)) {}
  std::optional<CellRanges> Cells(const Grid& grid, bool /*only_leaves*/) const override {
    return grid.is_flat ? std::optional(CellsAround(bound_, grid)) : std::nullopt;
  }

 private:
  bool Has(const Geometry& stored) const override { return stored.pair && test_(*stored.pair); }

  const Box bound_;
  const std::function<bool(Pair)> test_;
};

// With its boundary. A ray from a point inside crosses an odd number of edges.
bool FlatPolygonHas(const std::vector<Pair>& corners, Pair point) {
  bool is_inside = false;
  Pair from = corners.back();
  for (const Pair& to : corners) {
    const double side = (to - from).Cross(point - from);
    if (side == 0 && Box::Around(from, to).Has(point)) return true;
    if ((from.y > point.y) != (to.y > point.y) && (side > 0) == (to.y > from.y)) is_inside = !is_inside;
    from = to;
  }
  return is_inside;
}

ParsedRegion ParseCorners(bool is_box, const std::vector<ValueView>& values) {
  if (values.size() < (is_box ? 2U : 3U))
    return InvalidArgument(is_box ? "needs two corners" : "needs at least three corners");
  if (values.size() > kMostVertices) return InvalidArgument("has more than ", kMostVertices, " corners");
  std::vector<Pair> corners;
  Box bound;
  for (const ValueView value : std::span(values).first(is_box ? 2 : values.size())) {
    TERRANE_ASSIGN_OR_RETURN(corners.emplace_back(), ParsePair(value));
    bound = bound.With(corners.back());
  }
  return std::make_shared<FlatRegion>(
      bound, [=](Pair point) { return bound.Has(point) && (is_box || FlatPolygonHas(corners, point)); });
}

ParsedRegion ParseCircle(bool is_flat, const std::vector<ValueView>& values) {
  if (values.size() != 2) return InvalidArgument("needs a center and a radius");
  TERRANE_ASSIGN_OR_RETURN(const Pair center, ParsePair(values[0]));
  const double radius = NumberOf(values[1]);
  if (!(radius >= 0)) return InvalidArgument("the radius must be a number that is not negative");
  if (is_flat)
    return std::make_shared<FlatRegion>(Box().With(center).Widened(radius),
                                        [=](Pair point) { return (point - center).Length() <= radius; });
  TERRANE_ASSIGN_OR_RETURN(const Point on_sphere, OnSphere(center));
  return std::make_shared<CapRegion>(on_sphere, std::min(radius, M_PI));
}

ParsedRegion ParseShape(bool covers, const document::Field& shape) {
  if (shape.name == "$geometry") {
    TERRANE_ASSIGN_OR_RETURN(Geometry geometry, ParseGeometry(shape.value, Origin::kQuery));
    if (!geometry.is_on_sphere()) return OnSphere(geometry.pair.value_or(Pair())).status();
    if (covers && geometry.polygons.empty()) return InvalidArgument("needs a Polygon or MultiPolygon");
    return std::make_shared<ShapeRegion>(std::move(geometry), covers);
  }
  if (!covers) return InvalidArgument("is not supported; write $geometry");
  std::vector<ValueView> values;
  for (const document::Field& one : document::Fields(shape.value.IsContainer() ? shape.value.AsDocument() : ""))
    values.push_back(one.value);
  if (shape.name == "$box" || shape.name == "$polygon") return ParseCorners(shape.name == "$box", values);
  if (shape.name == "$center" || shape.name == "$centerSphere") return ParseCircle(shape.name == "$center", values);
  return InvalidArgument("is not supported; write $geometry, $box, $polygon, $center or $centerSphere");
}

}  // namespace

ParsedRegion ParseRegion(std::string_view op, ValueView operand) {
  ParsedRegion region = InvalidArgument("needs an object with a shape, such as $geometry");
  for (const document::Field& shape : document::Fields(operand.IsContainer() ? operand.AsDocument() : "")) {
    if (shape.name == "$uniqueDocs") continue;  // old drivers send it
    if (region.ok()) return InvalidArgument("takes one shape, but also has ", shape.name);
    region = ParseShape(op != "$geoIntersects", shape);
    if (!region.ok()) return Annotate(region.status(), shape.name);
  }
  return region;
}

}  // namespace terrane::geo
