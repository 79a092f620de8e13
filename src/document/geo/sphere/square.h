// Where a cell is. Each face of the cube has 2^30 by 2^30 leaves, which a Hilbert curve numbers. These are the cells of
// the library S2. Pure.
#pragma once

#include <array>
#include <cstdint>

#include "document/geo/sphere/point.h"

namespace terrane::geo {

inline constexpr int kFaces = 6;
inline constexpr int kLeafLevel = 30;
inline constexpr int kLeavesAcross = 1 << kLeafLevel;

class Square {
 public:
  explicit Square(int face = 0) : path_(face), face_(face), twist_(face % 2) {}
  // The one that has the leaf in this column and row.
  static Square At(int face, int column, int row, int level = kLeafLevel);
  static Square WithId(uint64_t id);
  static Square LeafOf(const Point& point);
  static Square SmallestAround(int face, const Box& box);

  // As in document::Cell.
  uint64_t id() const { return (2 * path_ + 1) << (2 * (kLeafLevel - level_)); }
  int face() const { return face_; }
  int level() const { return level_; }
  bool Has(const Square& other) const {
    return other.level_ >= level_ && other.path_ >> (2 * (other.level_ - level_)) == path_;
  }
  Square Parent() const { return At(face_, column_, row_, level_ - 1); }
  // `number` goes from 0 to 3 along the curve.
  Square Child(int number) const;
  int NumberOfChildWith(const Square& inner) const {
    return static_cast<int>(inner.path_ >> (2 * (inner.level_ - level_ - 1)) & 3);
  }
  // Whether it is in the right (axis 0) or upper (axis 1) half of its parent.
  bool IsInHigherHalf(int axis) const { return ((axis == 0 ? column_ : row_) & width()) != 0; }

  // Its share of the columns and rows, from 0 to 1.
  Box Share() const { return {ShareAt({0, 0}), ShareAt({1, 1})}; }
  // Coordinates on the face. `fraction` goes from 0 to 1 across the square.
  Pair PlaceAt(Pair fraction) const;
  Box Bounds() const { return {PlaceAt({0, 0}), PlaceAt({1, 1})}; }
  Point PointAt(Pair fraction) const;
  // Where the curve enters.
  Point FirstCorner() const;
  std::array<Edge, 4> Sides() const;
  // With its border.
  bool HasPoint(const Point& point) const;
  // To its nearest point.
  double AngleFrom(const Point& point) const;
  // Of a leaf: itself and those that it touches. One can appear twice.
  std::array<Square, 9> Neighborhood() const;

 private:
  int width() const { return kLeavesAcross >> level_; }
  Pair ShareAt(Pair fraction) const;

  uint64_t path_;  // the face, and two bits for each level
  int face_;
  int twist_;  // how the curve runs through it
  int level_ = 0;
  int column_ = 0;  // of its lower left leaf
  int row_ = 0;
};

}  // namespace terrane::geo
