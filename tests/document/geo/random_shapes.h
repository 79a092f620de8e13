// Seeded GeoJSON in the places where geometry goes wrong: at the poles, the date line and the borders of cells. Shapes of one
// scene have their vertices on one lattice, so they often share vertices and edges. Many are invalid.
#pragma once

#include <array>
#include <span>
#include <string_view>
#include <vector>

#include "common/base/random.h"
#include "document/builder.h"

namespace terrane::geo_test {

using Position = std::array<double, 2>;
using Positions = std::vector<Position>;

document::ArrayBuilder ArrayOf(Position position);
// It closes the rings.
document::Builder PolygonOf(std::span<const Positions> rings);

class Scene {
 public:
  explicit Scene(uint64_t seed);

  Position AnyPosition();
  document::Builder AnyPolygon();
  document::Builder AnyShape();
  // In radians, up to the size of the scene.
  double AnyAngle();

 private:
  // The lattice goes from -4 to 4.
  Position At(double x, double y) const;
  double AnyCoordinate();
  Positions AnyPositions(int64_t count);
  Positions Rectangle(int west, int south, int east, int north);
  Positions Star(double radius);
  Positions Parallel();
  Positions AnyRing();

  Random random_;
  Position center_{};
  double step_ = 1;
  bool is_on_lattice_ = true;
};

}  // namespace terrane::geo_test
