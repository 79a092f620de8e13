// Covers locations and the regions of queries with cells. A flat grid has the cells of one face of the sphere. Pure.
#pragma once

#include <span>
#include <vector>

#include "document/geo/geometry.h"
#include "document/search/geo_library.h"

namespace terrane::geo {

using CellRanges = std::vector<document::CellRange>;

// As GeoLibrary::cells_of. Indexes store the results, so they never change.
absl::StatusOr<std::vector<document::Cell>> CellsOfDocument(const document::Grid& grid, std::string_view document,
                                                            std::string_view path);

// As GeoSearch::Cells.
CellRanges CellsAround(const Geometry& geometry, const document::Grid& grid, bool only_leaves);
CellRanges CellsAround(const Point& center, double angle, const document::Grid& grid, bool only_leaves);
// These two are for a flat grid.
CellRanges CellsAround(const Box& box, const document::Grid& grid);
Box BoxOf(document::Cell cell, const document::Grid& grid);

}  // namespace terrane::geo
