#include "document/geo/cells.h"

#include <algorithm>
#include <cmath>
#include <set>

#include "common/base/status.h"
#include "document/geo/sphere/covering.h"
#include "document/geo/sphere/extent.h"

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
      std::clamp((coordinate - grid.min) / (grid.max - grid.min) * kLeavesAcross, 0.0, kLeavesAcross - 1.0));
}

std::vector<const Shape*> LinesAndPolygons(const Geometry& geometry) {
  std::vector<const Shape*> shapes;
  shapes.reserve(geometry.lines.size() + geometry.polygons.size());
  for (const Shape& line : geometry.lines) shapes.push_back(&line);
  for (const Shape& polygon : geometry.polygons) shapes.push_back(&polygon);
  return shapes;
}

bool IsEmptyContainer(document::ValueView value) {
  return value.IsContainer() && document::Fields(value.AsDocument()).begin() == std::default_sentinel;
}

absl::Status AddFlatCell(document::ValueView value, const Grid& grid, std::vector<Cell>* cells) {
  const absl::StatusOr<Pair> pair = ParsePair(value, /*allows_more=*/true);
  if (!pair.ok()) return InvalidArgument("a 2d index needs pairs of finite numbers; GeoJSON needs a 2dsphere index");
  if (std::min(pair->x, pair->y) < grid.min || std::max(pair->x, pair->y) > grid.max)
    return InvalidArgument("the point ", TextOf(*pair), " is not within the index's range from ", grid.min, " to ",
                           grid.max);
  cells->push_back({Square::At(0, StepOf(pair->x, grid), StepOf(pair->y, grid)).id()});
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
  if (!geometry.is_on_sphere()) return OnSphere(geometry.pair.value_or(Pair())).status();
  for (const Point& point : geometry.points) cells->push_back({Square::LeafOf(point).id()});
  const auto add = [cells](const std::vector<Square>& squares) {
    for (const Square& square : squares) cells->push_back({square.id()});
  };
  for (const Shape& line : geometry.lines) add(CoverLineNarrowly(line, kCellsOfStoredPart));
  for (const Shape& polygon : geometry.polygons) add(CoverShape(polygon, kCellsOfStoredPart));
  return absl::OkStatus();
}

// A stored cell meets one of these if it lies inside of it, or around it.
CellRanges RangesOf(const std::vector<Square>& cells, bool only_leaves) {
  CellRanges ranges;
  std::set<uint64_t> around;
  for (Square cell : cells) {
    const document::CellRange inside = Cell{cell.id()}.inside();
    if (ranges.empty() || ranges.back().last + 2 != inside.first) ranges.push_back(inside);
    ranges.back().last = inside.last;
    while (!only_leaves && cell.level() > 0) {
      cell = cell.Parent();
      if (!around.insert(cell.id()).second) break;
    }
  }
  for (const uint64_t id : around) ranges.push_back({id, id});
  return ranges;
}

CellRanges FlatCellsAround(const Box& exact, double angle, const Grid& grid) {
  const Box extent = WidenExtent(exact, angle + kMargin);
  const auto between = [&](double west, double east) {
    return CellsAround(Box{{west, extent.low.y / kDegree}, {east, extent.high.y / kDegree}}, grid);
  };
  if (extent.high.x - extent.low.x >= 2 * M_PI - kMargin) return between(-180, 180);
  const double west = std::remainder(extent.low.x / kDegree, 360), east = std::remainder(extent.high.x / kDegree, 360);
  if (west <= east) return between(west, east);
  CellRanges ranges = between(west, 180);
  std::ranges::copy(between(-180, east), std::back_inserter(ranges));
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
  const std::vector<const Shape*> shapes = LinesAndPolygons(geometry);
  if (grid.is_flat) {
    Box extent;
    for (const Point& point : geometry.points) extent = JoinExtents(extent, ExtentOf(point));
    for (const Shape* shape : shapes) extent = JoinExtents(extent, ExtentOf(*shape));
    return FlatCellsAround(extent, 0, grid);
  }
  // A line on the border of a leaf meets the points on both sides, but its stored cells may be on one side only. So a line
  // of a query gets both sides, and a point brings its neighbors.
  std::vector<Square> cells;
  for (const Point& point : geometry.points) {
    const Square leaf = Square::LeafOf(point);
    cells.push_back(leaf);
    if (!only_leaves) std::ranges::copy(leaf.Neighborhood(), std::back_inserter(cells));
  }
  for (const Shape* shape : shapes)
    std::ranges::copy(CoverShape(*shape, std::max<size_t>(4, kCellsOfQuery / shapes.size())),
                      std::back_inserter(cells));
  return RangesOf(Simplified(std::move(cells)), only_leaves);
}

CellRanges CellsAround(const Point& center, double angle, const Grid& grid, bool only_leaves) {
  const double radius = std::min(angle + kMargin, M_PI);
  return grid.is_flat ? FlatCellsAround(ExtentOf(center), radius, grid)
                      : RangesOf(CoverCircle(center, radius, kCellsOfQuery), only_leaves);
}

CellRanges CellsAround(const Box& box, const Grid& grid) {
  const int west = std::max(StepOf(box.low.x, grid) - 1, 0), south = std::max(StepOf(box.low.y, grid) - 1, 0);
  const int last = kLeavesAcross - 1;
  const int east = std::min(StepOf(box.high.x, grid) + 1, last), north = std::min(StepOf(box.high.y, grid) + 1, last);
  int shift = 0;
  const auto count = [&shift](int low, int high) -> int64_t { return (high >> shift) - (low >> shift) + 1; };
  while (count(west, east) * count(south, north) > int64_t{8} * kCellsOfQuery) ++shift;
  std::vector<Square> cells;
  for (int i = west >> shift; i <= east >> shift; ++i) {
    for (int j = south >> shift; j <= north >> shift; ++j)
      cells.push_back(Square::At(0, i << shift, j << shift, kLeafLevel - shift));
  }
  return RangesOf(Simplified(std::move(cells)), /*only_leaves=*/true);
}

Box BoxOf(Cell cell, const Grid& grid) {
  const Box unit = Square::WithId(cell.id).Share();
  const Pair origin{grid.min, grid.min};
  const double width = grid.max - grid.min;
  return Box{origin + unit.low * width, origin + unit.high * width}.Widened(
      1e-12 * std::max(std::abs(grid.min), std::abs(grid.max)));
}

}  // namespace terrane::geo
