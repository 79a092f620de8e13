#include "document/geo/geometry.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "common/base/status.h"
#include "document/expression/expression_decimal.h"
#include "document/extended_json.h"
#include "document/geo/sphere/polygon.h"

namespace terrane::geo {

namespace {

using document::Field;
using document::Fields;
using document::Type;
using document::ValueView;

ValueView MemberOf(ValueView object, std::string_view name) {
  return object.type() == Type::kDocument ? document::FindDirect(object.AsDocument(), name).value_or(ValueView())
                                          : ValueView();
}

std::string_view StringOf(ValueView value) {
  return value.type() == Type::kString ? value.AsString() : "";
}

// Whether the inside of a polygon is to the left of its ring. Otherwise it is the smaller side.
absl::StatusOr<bool> FollowsWinding(ValueView object) {
  const ValueView crs = MemberOf(object, "crs");
  if (crs.type() == Type::kNull) return false;
  const std::string_view name =
      StringOf(MemberOf(crs, "type")) == "name" ? StringOf(MemberOf(MemberOf(crs, "properties"), "name")) : "";
  if (name == "urn:x-mongodb:crs:strictwinding:EPSG:4326") return true;
  if (name == "EPSG:4326" || name == "urn:ogc:def:crs:OGC:1.3:CRS84") return false;
  return InvalidArgument("crs must name EPSG:4326");
}

class GeoJsonReader {
 public:
  GeoJsonReader(Origin origin, Geometry* out) : origin_(origin), out_(*out) {}

  absl::Status AddWhole(ValueView object) {
    const std::string_view type = StringOf(MemberOf(object, "type"));
    if (type == "GeometryCollection") return AddEach(MemberOf(object, "geometries"), "geometry", &GeoJsonReader::Add);
    TERRANE_RETURN_IF_ERROR(Add(object));
    if (type == "Point") out_.pair = last_pair_;
    return absl::OkStatus();
  }

 private:
  absl::Status Add(ValueView object) {
    const std::string_view type = StringOf(MemberOf(object, "type"));
    const ValueView coordinates = MemberOf(object, "coordinates");
    TERRANE_ASSIGN_OR_RETURN(follows_winding_, FollowsWinding(object));
    if (follows_winding_ && (origin_ != Origin::kQuery || type != "Polygon"))
      return InvalidArgument("the crs strictwinding is only for a Polygon in a query");
    if (type == "Point") return AddPoint(coordinates);
    if (type == "LineString") return AddLine(coordinates);
    if (type == "Polygon") return AddPolygon(coordinates);
    if (type == "MultiPoint") return AddEach(coordinates, "point", &GeoJsonReader::AddPoint);
    if (type == "MultiLineString") return AddEach(coordinates, "line", &GeoJsonReader::AddLine);
    if (type == "MultiPolygon") return AddEach(coordinates, "polygon", &GeoJsonReader::AddPolygon);
    return InvalidArgument(
        "the type of GeoJSON must be Point, LineString or Polygon, one of them with Multi before it, or a "
        "GeometryCollection of these");
  }

  absl::Status AddEach(ValueView array, std::string_view what, absl::Status (GeoJsonReader::*add)(ValueView)) {
    const Fields elements(array.type() == Type::kArray ? array.AsDocument() : "");
    if (elements.begin() == elements.end()) return InvalidArgument("needs an array with at least one ", what);
    for (const Field& element : elements) {
      if (const absl::Status wrong = (this->*add)(element.value); !wrong.ok())
        return Annotate(wrong, StrCat(what, " ", element.name));
    }
    return absl::OkStatus();
  }

  absl::StatusOr<Point> ReadPosition(ValueView value) {
    if (++vertex_count_ > kMostVertices) return InvalidArgument("a geometry has at most ", kMostVertices, " vertices");
    TERRANE_ASSIGN_OR_RETURN(last_pair_, ParsePair(value, /*allows_more=*/true));
    return OnSphere(last_pair_);
  }

  absl::Status AddPoint(ValueView value) {
    TERRANE_ASSIGN_OR_RETURN(out_.points.emplace_back(), ReadPosition(value));
    return absl::OkStatus();
  }

  absl::Status AddVertex(ValueView value) {
    TERRANE_ASSIGN_OR_RETURN(const Point vertex, ReadPosition(value));
    if (!vertices_.empty() && vertices_.back() == -vertex)
      return InvalidArgument("it is on the opposite side of the earth from the one before");
    if (vertices_.empty() || vertices_.back() != vertex) vertices_.push_back(vertex);
    return absl::OkStatus();
  }

  absl::Status ReadVertices(ValueView array) {
    if (++part_count_ > kMostParts) return InvalidArgument("a geometry has at most ", kMostParts, " lines and rings");
    vertices_.clear();
    return AddEach(array, "vertex", &GeoJsonReader::AddVertex);
  }

  absl::Status AddLine(ValueView array) {
    TERRANE_RETURN_IF_ERROR(ReadVertices(array));
    if (vertices_.size() < 2) return InvalidArgument("a line needs at least 2 different vertices");
    out_.lines.push_back(Shape::Line(vertices_));
    return absl::OkStatus();
  }

  absl::Status AddRing(ValueView array) {
    TERRANE_RETURN_IF_ERROR(ReadVertices(array));
    if (vertices_.front() != vertices_.back())
      return InvalidArgument("it is not closed: the last vertex must repeat the first");
    if (vertices_.size() < 4) return InvalidArgument("needs at least 3 different vertices");
    if (follows_winding_ && !rings_.empty())
      return InvalidArgument("a polygon with the crs strictwinding has only one ring");
    rings_.push_back(vertices_);
    return absl::OkStatus();
  }

  absl::Status AddPolygon(ValueView array) {
    TERRANE_RETURN_IF_ERROR(AddEach(array, "ring", &GeoJsonReader::AddRing));
    TERRANE_ASSIGN_OR_RETURN(Shape polygon, MakePolygon(std::exchange(rings_, {}), follows_winding_));
    out_.polygons.push_back(std::move(polygon));
    return absl::OkStatus();
  }

  const Origin origin_;
  Geometry& out_;
  bool follows_winding_ = false;
  Pair last_pair_;
  Path vertices_;
  std::vector<Path> rings_;
  size_t vertex_count_ = 0;
  size_t part_count_ = 0;
};

}  // namespace

std::string TextOf(Pair pair) {
  const auto text = [](double number) { return document::ToRelaxedJson(document::Value::Double(number)); };
  return StrCat("[", text(pair.x), ", ", text(pair.y), "]");
}

double NumberOf(ValueView value) {
  return value.IsNumber() ? document::expression::ToDouble(value) : std::nan("");
}

bool LooksLikePair(ValueView value) {
  const Fields values(value.IsContainer() ? value.AsDocument() : "");
  const Fields::Iterator first = values.begin();
  return first != values.end() && first->value.IsNumber();
}

absl::StatusOr<Pair> ParsePair(ValueView value, bool allows_more) {
  Pair pair;
  Fields::Iterator next = Fields(value.IsContainer() ? value.AsDocument() : "").begin();
  for (int i = 0; i < 2; ++i, ++next) {
    pair[i] = NumberOf(next == std::default_sentinel ? ValueView() : next->value);
    if (!std::isfinite(pair[i])) return InvalidArgument("a point needs two finite numbers");
  }
  if (!allows_more && next != std::default_sentinel) return InvalidArgument("a point has only two numbers");
  return pair;
}

absl::StatusOr<Point> OnSphere(Pair longitude_latitude) {
  const double longitude = longitude_latitude.x, latitude = longitude_latitude.y;
  if (std::abs(longitude) > 180 || std::abs(latitude) > 90)
    return InvalidArgument("longitude/latitude is out of bounds: ", TextOf(longitude_latitude),
                           "; the longitude comes first");
  // Products of smaller numbers would underflow in the exact predicates.
  const auto rounded = [](double degrees) { return std::abs(degrees) < 1e-30 ? 0 : degrees; };
  return Point::At(Pair{rounded(longitude), rounded(latitude)} * kDegree);
}

absl::StatusOr<Geometry> ParseGeometry(ValueView value, Origin origin) {
  Geometry geometry;
  geometry.is_geojson = value.type() == Type::kDocument && !LooksLikePair(value);
  if (geometry.is_geojson) {
    TERRANE_RETURN_IF_ERROR(GeoJsonReader(origin, &geometry).AddWhole(value));
    return geometry;
  }
  TERRANE_ASSIGN_OR_RETURN(const Pair pair, ParsePair(value, /*allows_more=*/origin == Origin::kDocument));
  geometry.pair = pair;
  if (const absl::StatusOr<Point> point = OnSphere(pair); point.ok()) geometry.points.push_back(*point);
  return geometry;
}

void VisitPath(std::string_view container, std::string_view path, const std::function<void(ValueView)>& visit,
               bool is_array) {
  const size_t dot = path.find('.');
  const std::optional<ValueView> value = document::FindDirect(container, path.substr(0, dot));
  if (value && dot == path.npos) {
    visit(*value);
  } else if (value && value->IsContainer()) {
    VisitPath(value->AsDocument(), path.substr(dot + 1), visit, value->type() == Type::kArray);
  }
  for (const Field& element : Fields(is_array ? container : "")) {
    if (element.value.type() == Type::kDocument) VisitPath(element.value.AsDocument(), path, visit);
  }
}

}  // namespace terrane::geo
