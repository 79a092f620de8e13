#include "geo/cells.h"

#include <s2/s2cell.h>
#include <s2/s2latlng_rect.h>
#include <s2/s2region_coverer.h>
#include <s2/s2shape_index_region.h>

#include <algorithm>
#include <cmath>
#include <set>

#include "common/status.h"

namespace terrane::geo {

namespace {

using document::Cell;
using document::Grid;

constexpr int kCellsOfStoredPart = 8;
constexpr int kCellsOfQuery = 24;
// More than a leaf cell and all rounding, in radians.
constexpr double kMargin = 1e-7;

int StepOf(double coordinate, const Grid& grid) {
  return static_cast<int>(
      std::clamp((coordinate - grid.min) / (grid.max - grid.min) * S2CellId::kMaxSize, 0.0, S2CellId::kMaxSize - 1.0));
}

std::vector<const S2Region*> LinesAndPolygons(const Geometry& geometry) {
  std::vector<const S2Region*> regions;
  regions.reserve(geometry.lines.size() + geometry.polygons.size());
  for (const auto& line : geometry.lines) regions.push_back(&line->path);
  for (const auto& polygon : geometry.polygons) regions.push_back(polygon.get());
  return regions;
}

S2CellUnion CoveringOf(const S2Region& region, int most_cells) {
  S2RegionCoverer::Options options;
  options.set_max_cells(most_cells);
  return S2RegionCoverer(options).GetCovering(region);
}

bool IsEmptyContainer(document::ValueView value) {
  return value.IsContainer() && document::Fields(value.AsDocument()).begin() == std::default_sentinel;
}

absl::Status AddFlatCell(document::ValueView value, const Grid& grid, std::vector<Cell>* cells) {
  const absl::StatusOr<R2Point> pair = ParsePair(value, /*allows_more=*/true);
  if (!pair.ok()) return InvalidArgument("a 2d index needs pairs of finite numbers; GeoJSON needs a 2dsphere index");
  if (std::min(pair->x(), pair->y()) < grid.min || std::max(pair->x(), pair->y()) > grid.max)
    return InvalidArgument("the point ", TextOf(*pair), " is not within the index's range from ", grid.min, " to ",
                           grid.max);
  cells->push_back({S2CellId::FromFaceIJ(0, StepOf(pair->x(), grid), StepOf(pair->y(), grid)).id()});
  return absl::OkStatus();
}

absl::Status AddFlatCells(document::ValueView value, const Grid& grid, std::vector<Cell>* cells) {
  if (LooksLikePair(value)) return AddFlatCell(value, grid, cells);
  for (const document::Field& one : document::Fields(value.IsContainer() ? value.AsDocument() : "")) {
    if (!IsEmptyContainer(one.value)) TERRANE_RETURN_IF_ERROR(AddFlatCell(one.value, grid, cells));
  }
  return absl::OkStatus();
}

absl::Status AddSphereCells(document::ValueView value, std::vector<Cell>* cells) {
  if (value.type() == document::Type::kNull || value.type() == document::Type::kUndefined || IsEmptyContainer(value))
    return absl::OkStatus();
  // MongoDB could not restore a dump with it.
  if (value.type() == document::Type::kArray && !LooksLikePair(value))
    return InvalidArgument(
        "an array must be a pair of numbers; several places need a MultiPoint or GeometryCollection");
  TERRANE_ASSIGN_OR_RETURN(const Geometry geometry, ParseGeometry(value, Origin::kDocument));
  if (!geometry.is_on_sphere()) return OnSphere(geometry.pair.value_or(R2Point())).status();
  for (const S2Point& point : geometry.points) cells->push_back({S2CellId(point).id()});
  for (const S2Region* region : LinesAndPolygons(geometry)) {
    for (const S2CellId cell : CoveringOf(*region, kCellsOfStoredPart)) cells->push_back({cell.id()});
  }
  return absl::OkStatus();
}

// A stored cell meets one of these if it lies inside of it, or around it.
CellRanges RangesOf(const S2CellUnion& cells, bool only_leaves) {
  CellRanges ranges;
  std::set<uint64_t> around;
  for (S2CellId cell : cells) {
    const document::CellRange inside = Cell{cell.id()}.inside();
    if (ranges.empty() || ranges.back().last + 2 != inside.first) ranges.push_back(inside);
    ranges.back().last = inside.last;
    while (!only_leaves && !cell.is_face() && around.insert(cell.parent().id()).second) cell = cell.parent();
  }
  for (const uint64_t id : around) ranges.push_back({id, id});
  return ranges;
}

CellRanges FlatCellsAround(const S2LatLngRect& exact, const Grid& grid) {
  const S2LatLngRect bound = exact.ExpandedByDistance(S1Angle::Radians(kMargin));
  const auto between = [&](double west, double east) {
    return CellsAround(R2Rect(R2Point(west, bound.lat_lo().degrees()), R2Point(east, bound.lat_hi().degrees())), grid);
  };
  if (!bound.is_inverted()) return between(bound.lng_lo().degrees(), bound.lng_hi().degrees());
  CellRanges ranges = between(bound.lng_lo().degrees(), 180);
  std::ranges::copy(between(-180, bound.lng_hi().degrees()), std::back_inserter(ranges));
  return ranges;
}

}  // namespace

absl::StatusOr<std::vector<Cell>> CellsOfDocument(const Grid& grid, std::string_view document, std::string_view path) {
  std::vector<Cell> cells;
  absl::Status status;
  VisitPath(document, path, [&](document::ValueView value) {
    if (status.ok()) status = grid.is_flat ? AddFlatCells(value, grid, &cells) : AddSphereCells(value, &cells);
  });
  TERRANE_RETURN_IF_ERROR(status);
  return cells;
}

CellRanges CellsAround(const Geometry& geometry, const Grid& grid, bool only_leaves) {
  const std::vector<const S2Region*> regions = LinesAndPolygons(geometry);
  if (grid.is_flat) {
    S2LatLngRect bound;
    for (const S2Point& point : geometry.points) bound.AddPoint(point);
    for (const S2Region* region : regions) bound = bound.Union(region->GetRectBound());
    return FlatCellsAround(bound, grid);
  }
  // A line on the border of a leaf meets the points on both sides, but its own covering may have only one side. That of its
  // index has both, and a point brings its neighbors.
  std::vector<S2CellId> cells(geometry.points.begin(), geometry.points.end());
  for (const S2Point& point : std::span(geometry.points).first(only_leaves ? 0 : geometry.points.size()))
    S2CellId(point).AppendAllNeighbors(S2CellId::kMaxLevel, &cells);
  const auto cover = [&](const S2Region& region) {
    for (const S2CellId cell : CoveringOf(region, std::max(4, kCellsOfQuery / static_cast<int>(regions.size()))))
      cells.push_back(cell);
  };
  for (const auto& line : geometry.lines) cover(MakeS2ShapeIndexRegion(&line->index));
  for (const auto& polygon : geometry.polygons) cover(*polygon);
  return RangesOf(S2CellUnion(std::move(cells)), only_leaves);
}

CellRanges CellsAround(const S2Point& center, double angle, const Grid& grid, bool only_leaves) {
  const S2Cap cap(center, S1Angle::Radians(std::min(angle + kMargin, M_PI)));
  return grid.is_flat ? FlatCellsAround(cap.GetRectBound(), grid)
                      : RangesOf(CoveringOf(cap, kCellsOfQuery), only_leaves);
}

CellRanges CellsAround(const R2Rect& box, const Grid& grid) {
  const int west = std::max(StepOf(box.x().lo(), grid) - 1, 0), south = std::max(StepOf(box.y().lo(), grid) - 1, 0);
  const int last = S2CellId::kMaxSize - 1;
  const int east = std::min(StepOf(box.x().hi(), grid) + 1, last),
            north = std::min(StepOf(box.y().hi(), grid) + 1, last);
  int shift = 0;
  const auto count = [&shift](int low, int high) -> int64_t { return (high >> shift) - (low >> shift) + 1; };
  while (count(west, east) * count(south, north) > int64_t{8} * kCellsOfQuery) ++shift;
  std::vector<S2CellId> cells;
  for (int i = west >> shift; i <= east >> shift; ++i) {
    for (int j = south >> shift; j <= north >> shift; ++j)
      cells.push_back(S2CellId::FromFaceIJ(0, i << shift, j << shift).parent(S2CellId::kMaxLevel - shift));
  }
  return RangesOf(S2CellUnion(std::move(cells)), /*only_leaves=*/true);
}

R2Rect BoxOf(Cell cell, const Grid& grid) {
  const R2Rect unit = S2CellId(cell.id).GetBoundST();
  const R2Point origin(grid.min, grid.min);
  const double width = grid.max - grid.min;
  return R2Rect(origin + unit.lo() * width, origin + unit.hi() * width)
      .Expanded(1e-12 * std::max(std::abs(grid.min), std::abs(grid.max)));
}

}  // namespace terrane::geo
