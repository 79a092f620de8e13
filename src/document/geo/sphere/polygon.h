// Checks that rings form a polygon, and decides which of their sides is inside. Pure.
#pragma once

#include <vector>

#include "absl/status/statusor.h"
#include "document/geo/sphere/shape.h"

namespace terrane::geo {

// Each ring has at least three edges, and those after the first are holes. Rings may share vertices, but no edges. A ring
// means its smaller side, or with `follows_winding` its left one. kInvalidArgument names the ring that is wrong.
absl::StatusOr<Shape> MakePolygon(std::vector<Path> rings, bool follows_winding);

}  // namespace terrane::geo
