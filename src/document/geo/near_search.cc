// $near and $nearSphere.
#include <algorithm>
#include <cmath>
#include <limits>

#include "common/base/status.h"
#include "document/geo/cells.h"
#include "document/geo/relations.h"
#include "document/geo/searches.h"
#include "document/geo/sphere/extent.h"

namespace terrane::geo {

namespace {

using document::Grid;
using document::ValueView;

constexpr double kEarthMeters = 6'378'100;  // its radius, as in MongoDB
constexpr double kNowhere = std::numeric_limits<double>::infinity();

class Near final : public document::NearSearch {
 public:
  absl::Status Read(std::string_view operators) {
    int centers = 0;
    for (const document::Field& op : document::Fields(operators)) {
      const bool is_center = op.name == "$near" || op.name == "$nearSphere" || op.name == "$geoNear";
      centers += is_center ? 1 : 0;
      TERRANE_RETURN_IF_ERROR(is_center ? ReadCenter(op) : ReadLimit(op));
    }
    if (centers != 1) return InvalidArgument("needs one point");
    if (unit_ == Unit::kFlat) return absl::OkStatus();
    TERRANE_ASSIGN_OR_RETURN(center_, OnSphere(pair_));
    return absl::OkStatus();
  }

  bool Matches(ValueView location) const override { return allowed_.Contains(DistanceOf(location)); }

  std::optional<CellRanges> Cells(const Grid& grid, bool only_leaves) const override {
    if (unit_ != Unit::kFlat) return CellsAround(center_, allowed_.greatest / radius(), grid, only_leaves);
    return grid.is_flat ? std::optional(CellsAround(Box().With(pair_).Widened(allowed_.greatest), grid)) : std::nullopt;
  }

  bool CanUse(const Grid& grid) const override { return unit_ != (grid.is_flat ? Unit::kMeters : Unit::kFlat); }
  Distances allowed() const override { return allowed_; }

  std::optional<Nearest> NearestOf(std::string_view document, std::string_view path) const override {
    Nearest nearest{kNowhere};
    const auto consider = [&](ValueView location) {
      if (const double distance = DistanceOf(location); distance < nearest.distance) nearest = {distance, location};
    };
    VisitPath(document, path, [&](ValueView value) {
      if (value.type() != document::Type::kArray || LooksLikePair(value)) return consider(value);
      for (const document::Field& element : document::Fields(value.AsDocument())) consider(element.value);
    });
    return nearest.distance == kNowhere ? std::nullopt : std::optional(nearest);
  }

  Distances To(const Grid& grid, document::Cell cell) const override {
    if (unit_ == Unit::kFlat) {
      const Box box = BoxOf(cell, grid);
      const double least = (box.NearestTo(pair_) - pair_).Length();
      return {least, (least + (box.high - box.low).Length()) * (1 + 1e-12)};
    }
    const Distances angles = grid.is_flat ? AnglesTo(BoxOf(cell, grid)) : AnglesTo(Square::WithId(cell.id));
    // Angles near a half turn are the least exact.
    constexpr double kRounding = 1e-7;
    return {std::max(0.0, angles.least * (1 - kRounding) - 1e-14) * radius(), (angles.greatest + kRounding) * radius()};
  }

 private:
  enum class Unit { kFlat, kRadians, kMeters };

  double radius() const { return unit_ == Unit::kMeters ? kEarthMeters : 1; }

  absl::Status ReadLimit(const document::Field& option) {
    if (option.name == "$uniqueDocs") return absl::OkStatus();
    if (option.name != "$minDistance" && option.name != "$maxDistance")
      return InvalidArgument("has no option '", option.name, "'");
    const double limit = NumberOf(option.value);
    if (!std::isfinite(limit) || limit < 0)
      return InvalidArgument(option.name, " must be a finite number that is not negative");
    (option.name == "$minDistance" ? allowed_.least : allowed_.greatest) = limit;
    return absl::OkStatus();
  }

  absl::Status ReadCenter(const document::Field& op) {
    if (!op.value.IsContainer()) return InvalidArgument("needs a pair of numbers, or $geometry with a Point");
    const std::optional<ValueView> wrapped = document::FindDirect(op.value.AsDocument(), "$geometry");
    if (!wrapped && (LooksLikePair(op.value) || op.value.type() == document::Type::kArray)) return ReadPair(op);
    for (const document::Field& option : document::Fields(wrapped ? op.value.AsDocument() : "")) {
      if (option.name != "$geometry") TERRANE_RETURN_IF_ERROR(ReadLimit(option));
    }
    TERRANE_ASSIGN_OR_RETURN(pair_, ReadPoint(wrapped.value_or(op.value)));
    unit_ = Unit::kMeters;
    return absl::OkStatus();
  }

  // It may lack its type.
  static absl::StatusOr<Pair> ReadPoint(ValueView geojson) {
    const std::string_view object = geojson.type() == document::Type::kDocument ? geojson.AsDocument() : "";
    const std::optional<ValueView> coordinates = document::FindDirect(object, "coordinates");
    if (coordinates && !document::FindDirect(object, "type")) return ParsePair(*coordinates, /*allows_more=*/true);
    TERRANE_ASSIGN_OR_RETURN(const Geometry point, ParseGeometry(geojson, Origin::kQuery));
    if (!point.pair || !point.is_geojson) return InvalidArgument("$geometry must be GeoJSON of type Point");
    return point.pair.value_or(Pair());
  }

  // A third number is the greatest distance.
  absl::Status ReadPair(const document::Field& op) {
    const std::optional<ValueView> third = document::FindDirect(op.value.AsDocument(), "2");
    TERRANE_ASSIGN_OR_RETURN(pair_, ParsePair(op.value, third && !document::FindDirect(op.value.AsDocument(), "3")));
    unit_ = op.name == "$nearSphere" ? Unit::kRadians : Unit::kFlat;
    return third ? ReadLimit({"$maxDistance", *third}) : absl::OkStatus();
  }

  double DistanceOf(ValueView location) const {
    const absl::StatusOr<Geometry> stored = ParseGeometry(location, Origin::kDocument);
    if (!stored.ok()) return kNowhere;
    if (unit_ != Unit::kFlat) return AngleTo(center_, *stored) * radius();
    return (stored->pair.value_or(Pair{kNowhere, kNowhere}) - pair_).Length();
  }

  Distances AnglesTo(const Square& square) const {
    if (square.level() == kLeafLevel) {
      constexpr double kAcrossLeaf = 2e-9;
      const double angle = center_.Angle(square.PointAt({0.5, 0.5}));
      return {angle - kAcrossLeaf, angle + kAcrossLeaf};
    }
    return {square.AngleFrom(center_), M_PI - square.AngleFrom(-center_)};
  }

  Distances AnglesTo(const Box& box) const {
    constexpr Box kEarth{{-180, -90}, {180, 90}};
    if (!box.Meets(kEarth)) return {kNowhere, kNowhere};
    const Box extent{kEarth.NearestTo(box.low) * kDegree, kEarth.NearestTo(box.high) * kDegree};
    return {AngleToExtent(center_, extent), M_PI - AngleToExtent(-center_, extent)};
  }

  Unit unit_ = Unit::kFlat;
  Pair pair_;
  Point center_;  // unless it is flat
  Distances allowed_{0, std::numeric_limits<double>::max()};
};

}  // namespace

absl::StatusOr<std::shared_ptr<const document::NearSearch>> ParseNear(std::string_view operators) {
  auto near = std::make_shared<Near>();
  TERRANE_RETURN_IF_ERROR(near->Read(operators));
  return near;
}

}  // namespace terrane::geo
