// Exact answers to how points and edges lie to each other. Pure.
//
// Each point counts as nudged by an infinitely small amount that depends only on the point. So three different points are
// never on one great circle, and no two answers contradict each other. The only special case is that points are equal.
#pragma once

#include "document/geo/sphere/point.h"

namespace terrane::geo {

// 1 if `c` is to the left of the way from `a` to `b`, -1 if it is to the right, and 0 if two of them are equal.
int Turn(const Point& a, const Point& b, const Point& c);
// Edges with a common end do not cross.
bool EdgesCross(const Edge& a, const Edge& b);
// Whether someone at `center` who turns left from `first` sees `second` before `third`. All four differ.
bool AreInOrderAround(const Point& center, const Point& first, const Point& second, const Point& third);
// In the same direction, but a little too long to equal any vertex.
inline Point AboveSphere(const Point& direction) {
  return direction.Unit() * (1 + 1e-12);
}

}  // namespace terrane::geo
