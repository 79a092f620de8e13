// Finds where rings cross or touch, in a time of n log n however long their edges are. Pure.
#pragma once

#include <span>
#include <vector>

#include "absl/status/statusor.h"
#include "document/geo/sphere/shape.h"

namespace terrane::geo {

// The vertices that several rings have, sorted. kInvalidArgument names two edges that cross or are the same, or a vertex
// that one ring has twice.
absl::StatusOr<std::vector<Point>> FindTouchesOfRings(std::span<const Path> rings);

}  // namespace terrane::geo
