#include "document/geo/sphere/square.h"

#include <algorithm>
#include <bit>

#include "document/geo/sphere/cube.h"

namespace terrane::geo {

namespace {

// Without a twist, the curve starts at the lower left, and goes up, right and down.
constexpr int kSwapsAxes = 1;
constexpr int kTurnsHalf = 2;
constexpr std::array<int, 4> kTwistOfChild{kSwapsAxes, 0, 0, kSwapsAxes | kTurnsHalf};

// Columns get wider toward the border of a face, so that they are more alike on the sphere.
double CoordinateOfShare(double share) {
  const double outer = std::max(share, 1 - share);
  return std::copysign((1.0 / 3) * (4 * outer * outer - 1), share - 0.5);
}

// A border belongs to the column with the even number.
int ColumnOf(double coordinate) {
  const double outer = 0.5 * std::sqrt(1 + 3 * std::abs(coordinate));
  const double column = std::rint((coordinate < 0 ? 1 - outer : outer) * kLeavesAcross - 0.5);
  return static_cast<int>(std::clamp(column, 0.0, kLeavesAcross - 1.0));
}

}  // namespace

Square Square::At(int face, int column, int row, int level) {
  Square square(face);
  for (int bit = kLeafLevel - 1; bit >= kLeafLevel - level; --bit) {
    const int across = (square.twist_ & kSwapsAxes) != 0 ? row : column;
    const int is_late = (across >> bit & 1) ^ (square.twist_ / kTurnsHalf);
    const int number = 2 * is_late + ((column ^ row) >> bit & 1);
    square.path_ = 4 * square.path_ + number;
    square.twist_ ^= kTwistOfChild[number];
  }
  square.level_ = level;
  square.column_ = column & -square.width();
  square.row_ = row & -square.width();
  return square;
}

Square Square::Child(int number) const {
  const int across = (number / 2) ^ (twist_ / kTurnsHalf), along = across ^ (number % 2);
  const bool swaps = (twist_ & kSwapsAxes) != 0;
  Square child = *this;
  child.path_ = 4 * path_ + number;
  child.twist_ ^= kTwistOfChild[number];
  ++child.level_;
  child.column_ += (swaps ? along : across) * child.width();
  child.row_ += (swaps ? across : along) * child.width();
  return child;
}

Square Square::WithId(uint64_t id) {
  Square square(static_cast<int>(id >> (2 * kLeafLevel + 1)));
  for (int bit = 2 * kLeafLevel - 1; bit > std::countr_zero(id); bit -= 2)
    square = square.Child(static_cast<int>(id >> bit & 3));
  return square;
}

Square Square::LeafOf(const Point& point) {
  const int face = FaceOf(point);
  const Pair place = PointOnFace(face, point).value();
  return At(face, ColumnOf(place.x), ColumnOf(place.y));
}

Square Square::SmallestAround(int face, const Box& box) {
  const int column = ColumnOf(box.low.x), row = ColumnOf(box.low.y);
  const auto differing = static_cast<unsigned>((column ^ ColumnOf(box.high.x)) | (row ^ ColumnOf(box.high.y)));
  return At(face, column, row, kLeafLevel - static_cast<int>(std::bit_width(differing)));
}

Pair Square::ShareAt(Pair fraction) const {
  return Pair{column_ + fraction.x * width(), row_ + fraction.y * width()} * (1.0 / kLeavesAcross);
}

Pair Square::PlaceAt(Pair fraction) const {
  const Pair share = ShareAt(fraction);
  return {CoordinateOfShare(share.x), CoordinateOfShare(share.y)};
}

Point Square::PointAt(Pair fraction) const {
  return FromFace(face_, PlaceAt(fraction)).Unit();
}

Point Square::FirstCorner() const {
  return PointAt((twist_ & kTurnsHalf) != 0 ? Pair{1, 1} : Pair{0, 0});
}

std::array<Edge, 4> Square::Sides() const {
  const Point a = PointAt({0, 0}), b = PointAt({1, 0}), c = PointAt({1, 1}), d = PointAt({0, 1});
  return {{{a, b}, {b, c}, {c, d}, {d, a}}};
}

bool Square::HasPoint(const Point& point) const {
  const std::optional<Pair> place = PointOnFace(face_, point);
  return place && Bounds().Widened(kEpsilon).Has(*place);
}

double Square::AngleFrom(const Point& point) const {
  return HasPoint(point) ? 0 : AngleToEdges(point, Sides());
}

std::array<Square, 9> Square::Neighborhood() const {
  // Only right at the border do the rows of two faces line up.
  const Box just_beyond = Box{{-1, -1}, {1, 1}}.Widened(1e-12);
  std::array<Square, 9> leaves;
  size_t count = 0;
  for (const double x : {-0.5, 0.5, 1.5}) {
    for (const double y : {-0.5, 0.5, 1.5})
      leaves[count++] = LeafOf(FromFace(face_, just_beyond.NearestTo(PlaceAt({x, y}))));
  }
  return leaves;
}

}  // namespace terrane::geo
