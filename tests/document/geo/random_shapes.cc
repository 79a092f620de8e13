#include "document/geo/random_shapes.h"

#include <algorithm>
#include <cmath>

namespace terrane::geo_test {

using document::ArrayBuilder;
using document::Builder;

namespace {

ArrayBuilder ListOf(const Positions& positions) {
  ArrayBuilder list;
  for (const Position position : positions) list.Add(ArrayOf(position));
  return list;
}

Builder GeoJson(std::string_view type, const ArrayBuilder& coordinates) {
  return Builder().Append("type", type).Append("coordinates", coordinates);
}

}  // namespace

ArrayBuilder ArrayOf(Position position) {
  return ArrayBuilder().Add(position[0]).Add(position[1]);
}

Builder PolygonOf(std::span<const Positions> rings) {
  ArrayBuilder list;
  for (const Positions& ring : rings) list.Add(ListOf(ring).Add(ArrayOf(ring[0])));
  return GeoJson("Polygon", list);
}

Scene::Scene(uint64_t seed) : random_(seed) {
  constexpr double kCornerOfCube = 35.264389682754654, kQuarterOfFace = 22.619864948040426;
  constexpr std::array kLongitudes{0.0, 0.0, 45.0, 90.0, 135.0, 180.0, 10.0, kQuarterOfFace};
  constexpr std::array kLatitudes{0.0, 0.0, 45.0, 90.0, 89.0, 50.0, kCornerOfCube, kQuarterOfFace};
  constexpr std::array kSteps{45.0, 22.5, 15.0, 10.0, 5.0, 1.0, 1.0, 0.1, 0.01, 1e-3, 1e-5, 1e-7, 1e-13};
  center_[0] = random_.OneIn(4) ? 180 * random_.Fraction() : kLongitudes[random_.Below(kLongitudes.size())];
  center_[1] = random_.OneIn(4) ? 90 * random_.Fraction() : kLatitudes[random_.Below(kLatitudes.size())];
  for (double& degrees : center_) degrees *= random_.OneIn(2) ? 1 : -1;
  step_ = kSteps[random_.Below(kSteps.size())];
  is_on_lattice_ = !random_.OneIn(4);
}

Position Scene::At(double x, double y) const {
  return {std::remainder(center_[0] + x * step_, 360), std::clamp(center_[1] + y * step_, -90.0, 90.0)};
}

double Scene::AnyCoordinate() {
  return is_on_lattice_ ? static_cast<double>(random_.Between(-4, 4)) : 8 * random_.Fraction() - 4;
}

double Scene::AnyAngle() {
  return random_.Fraction() * step_ / 8;
}

Position Scene::AnyPosition() {
  const double x = AnyCoordinate();
  return At(x, AnyCoordinate());
}

Positions Scene::AnyPositions(int64_t count) {
  Positions positions(count);
  for (Position& position : positions) position = AnyPosition();
  return positions;
}

Positions Scene::Rectangle(int west, int south, int east, int north) {
  if (random_.OneIn(3)) return {At(west, south), At(east, south), At(east, north), At(west, north)};
  Positions ring;
  for (int x = west; x < east; ++x) ring.push_back(At(x, south));
  for (int y = south; y < north; ++y) ring.push_back(At(east, y));
  for (int x = east; x > west; --x) ring.push_back(At(x, north));
  for (int y = north; y > south; --y) ring.push_back(At(west, y));
  return ring;
}

Positions Scene::Star(double radius) {
  Positions ring(random_.Between(5, random_.OneIn(8) ? 400 : 40));
  const double roughness = random_.Fraction();
  for (size_t i = 0; i < ring.size(); ++i) {
    const double around = 4.0 * static_cast<double>(i) / static_cast<double>(ring.size());
    const double x = std::abs(around - 2) - 1, y = std::copysign(1 - std::abs(x), 2 - around);
    const double length = radius * (1 - roughness * random_.Fraction());
    ring[i] = At(x * length, y * length);
  }
  return ring;
}

Positions Scene::Parallel() {
  Positions ring(random_.Between(3, 24));
  const double latitude = AnyPosition()[1];
  for (size_t i = 0; i < ring.size(); ++i)
    ring[i] = {360.0 * static_cast<double>(i) / static_cast<double>(ring.size()) - 180, latitude};
  return ring;
}

Positions Scene::AnyRing() {
  if (random_.OneIn(12)) return Parallel();
  if (random_.OneIn(5)) return Star(5 * random_.Fraction());
  if (random_.OneIn(2)) return AnyPositions(random_.OneIn(3) ? random_.Between(4, 7) : 3);
  const auto between = [this](int low, int high) { return static_cast<int>(random_.Between(low, high)); };
  const int west = between(-4, 3), south = between(-4, 3), east = between(west + 1, 4), north = between(south + 1, 4);
  return Rectangle(west, south, east, north);
}

Builder Scene::AnyPolygon() {
  std::vector<Positions> rings(random_.OneIn(3) ? random_.Between(2, 3) : 1);
  for (Positions& ring : rings) ring = AnyRing();
  if (rings.size() > 1 && !random_.OneIn(4)) rings[0] = Rectangle(-4, -4, 4, 4);
  for (Positions& ring : rings) {
    if (random_.OneIn(2)) std::ranges::reverse(ring);
    std::rotate(ring.begin(), ring.begin() + random_.Between(0, std::ssize(ring) - 1), ring.end());
  }
  return PolygonOf(rings);
}

Builder Scene::AnyShape() {
  if (random_.OneIn(2)) return AnyPolygon();
  if (random_.OneIn(4)) return GeoJson("Point", ArrayOf(AnyPosition()));
  if (random_.OneIn(8)) return GeoJson("MultiPoint", ListOf(AnyPositions(3)));
  return GeoJson("LineString", ListOf(random_.OneIn(2) ? AnyPositions(2) : AnyRing()));
}

}  // namespace terrane::geo_test
