// Reads pairs of coordinates and GeoJSON. Pure.
#pragma once

#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/status/statusor.h"
#include "document/geo/sphere/shape.h"
#include "document/value.h"

namespace terrane::geo {

// Of one geometry.
inline constexpr size_t kMostVertices = 200'000;
inline constexpr size_t kMostParts = 10'000;  // lines and rings

struct Geometry {
  std::optional<Pair> pair;  // set: it is a single point
  bool is_geojson = false;
  // All are empty for a pair that is no longitude and latitude.
  absl::InlinedVector<Point, 1> points;
  std::vector<Shape> lines;
  std::vector<Shape> polygons;

  bool is_on_sphere() const { return !points.empty() || !lines.empty() || !polygons.empty(); }
};

// With all digits.
std::string TextOf(Pair pair);
// NaN for what is no number.
double NumberOf(document::ValueView value);
// An array or object whose first value is a number.
bool LooksLikePair(document::ValueView value);
absl::StatusOr<Pair> ParsePair(document::ValueView value, bool allows_more = false);
absl::StatusOr<Point> OnSphere(Pair longitude_latitude);

// Only a query may have a polygon that is larger than a hemisphere.
enum class Origin { kDocument, kQuery };
absl::StatusOr<Geometry> ParseGeometry(document::ValueView value, Origin origin);

// Calls `visit` for each value at the path. It enters arrays on the way, but not at the end.
void VisitPath(std::string_view container, std::string_view path, const std::function<void(document::ValueView)>& visit,
               bool is_array = false);

}  // namespace terrane::geo
