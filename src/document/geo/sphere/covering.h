// Chooses a few squares that cover a region. Pure.
//
// The results are as those of Simplified. They exceed `most` only if the region is on more faces than that.
#pragma once

#include <vector>

#include "document/geo/sphere/shape.h"

namespace terrane::geo {

// Sorted by id. None is inside another, and a parent stands for its four children.
std::vector<Square> Simplified(std::vector<Square> squares);

// An edge on a border gets the squares of both sides.
std::vector<Square> CoverShape(const Shape& shape, size_t most);
// Here it may get those of one side only.
std::vector<Square> CoverLineNarrowly(const Shape& line, size_t most);
std::vector<Square> CoverCircle(const Point& center, double angle, size_t most);

}  // namespace terrane::geo
