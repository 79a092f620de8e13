#include <gmock/gmock.h>

#include <algorithm>
#include <cmath>

#include "document/extended_json.h"
#include "document/geo/library.h"
#include "document/geo/random_shapes.h"
#include "document/search/geo_library.h"

namespace terrane::geo_test {
namespace {

using document::Builder;
using document::Cell;
using document::Value;
using testing::HasSubstr;

const document::GeoLibrary& Library() {
  geo::Install();
  return *document::geo_library;
}

template <typename Location>
absl::StatusOr<std::vector<Cell>> CellsOf(const Location& location, const document::Grid& grid = {}) {
  return Library().cells_of(grid, Builder().Append("at", location).Finish(), "at");
}

// Null if the shape does not suit the operator.
std::shared_ptr<const document::GeoSearch> SearchOf(std::string_view op, const Builder& shape) {
  return Library().parse_region(op, Value::Document(Builder().Append("$geometry", shape).Finish())).value_or(nullptr);
}

std::string FaultOf(const std::vector<Positions>& rings) {
  return std::string(CellsOf(PolygonOf(rings)).status().message());
}

bool AnyIsIn(const std::vector<Cell>& cells, const std::vector<document::CellRange>& ranges) {
  return std::ranges::any_of(cells, [&](Cell cell) {
    return std::ranges::any_of(ranges, [&](auto range) { return cell.id >= range.first && cell.id <= range.last; });
  });
}

struct Digest {
  void Add(uint64_t number) { value = Random(value ^ number).Next(); }
  void AddCells(const absl::StatusOr<std::vector<Cell>>& cells) {
    Add(cells.ok() ? cells->size() : 0);
    for (const Cell cell : cells.value_or(std::vector<Cell>())) Add(cell.id);
  }

  uint64_t value = 0;
};

// The numbers in these tests come from commit 0913757, which used S2 0.10. Other results need a new format of indexes.
TEST(GeoFormat, KeepsItsFingerprint) {
  EXPECT_EQ(Library().fingerprint(), 0x9c8ae0ebceeb145eU);
}

TEST(GeoFormat, KeepsCellsAndWhatIsValid) {
  Digest sphere, flat;
  for (uint64_t seed = 0; seed < 2000; ++seed) {
    Scene scene(seed);
    for (int i = 0; i < 3; ++i) sphere.AddCells(CellsOf(scene.AnyShape()));
    flat.AddCells(CellsOf(ArrayOf(scene.AnyPosition()), {.is_flat = true}));
  }
  EXPECT_EQ(sphere.value, 17114445434640487126U);
  EXPECT_EQ(flat.value, 14381736018743325635U);
}

// The filter of an index can have a region.
TEST(GeoFormat, KeepsWhatRegionsMatchAndTheirCellsFindIt) {
  Digest digest;
  for (uint64_t seed = 0; seed < 500; ++seed) {
    Scene scene(seed);
    const std::array shapes{scene.AnyPolygon(), scene.AnyShape(), scene.AnyShape(), scene.AnyShape()};
    for (const auto& search : {SearchOf("$geoWithin", shapes[0]), SearchOf("$geoIntersects", shapes[1])}) {
      if (!search) continue;
      const std::vector<document::CellRange> ranges = search->Cells({}, /*only_leaves=*/false).value();
      for (const Builder& shape : shapes) {
        const bool matches = search->Matches(Value::Document(shape.Finish()));
        digest.Add(matches ? 1 : 0);
        EXPECT_TRUE(!matches || AnyIsIn(CellsOf(shape).value(), ranges)) << "seed " << seed;
      }
    }
  }
  EXPECT_EQ(digest.value, 10509811133192651457U);
}

// Each of the next shapes got another result from other, equally accurate code for the function that its test names.
uint64_t DigestOfPolygon(const Positions& ring) {
  Digest digest;
  digest.AddCells(CellsOf(PolygonOf({&ring, 1})));
  return digest.value;
}

TEST(GeoFormat, DependsOnTheLastBitsOfEdgeOnFace) {
  EXPECT_EQ(DigestOfPolygon({{81, 47}, {76.6666233888363, 49}, {75, 44}}), 2247357491556482462U);
}

TEST(GeoFormat, DependsOnTheLastBitsOfNormal) {
  EXPECT_EQ(DigestOfPolygon({{68, 20}, {44, 36}, {46.0129714598638, 8}}), 14465092294564096913U);
}

TEST(GeoFormat, DependsOnTheLastBitsOfCut) {
  const Positions ring{
      {-26, -37}, {-22, -33}, {-27, -33}, {-29, -32}, {-31, -31}, {-33, -33}, {-38, -28.446947515124762},
      {-38, -34}, {-40, -37}, {-41, -41}, {-35, -41}, {-33, -41}, {-31, -47}, {-28, -43},
      {-24, -44}, {-24, -40}};
  EXPECT_EQ(DigestOfPolygon(ring), 490438796352818008U);
}

// A square begins at the vertex [0, 0]. With its 11 short and 43 long edges, the tree divides it unless that vertex is inside.
TEST(GeoFormat, DependsOnTheDirectionOfAside) {
  Positions comb{{0, 0}};
  for (int i = 0; i < 9; ++i) comb.push_back({1 + 0.25 * i, 8.5});
  for (int i = 0; i < 22; ++i) {
    comb.push_back({i == 0 ? 3.7 : 3.25 - 0.1 * i, 1.2});
    comb.push_back({3.2 - 0.1 * i, -43});
  }
  comb.push_back({0.2, -1});
  EXPECT_EQ(DigestOfPolygon(comb), 14196732286560983425U);
}

// The circle of a partial index ends on the equator.
TEST(GeoFormat, DependsOnTheLastBitsOfSquaredChordTo) {
  const auto json = [](std::string_view text) { return Value::Document(document::DocumentFromJson(text).value()); };
  const auto circle = Library().parse_region("$geoWithin", json(R"({"$centerSphere": [[0, 8], 3.0019663134302466]})"));
  EXPECT_TRUE(circle.value()->Matches(json(R"({"type": "LineString", "coordinates": [[161, 0], [-170, 0]]})")));
}

TEST(GeoCircles, HaveTheCellsOfTheirPointsInBothGrids) {
  for (uint64_t seed = 0; seed < 500; ++seed) {
    Scene scene(seed);
    const document::Grid grid{.is_flat = seed % 2 == 0};
    const auto center = ArrayOf(scene.AnyPosition()), place = ArrayOf(scene.AnyPosition());
    const auto near =
        Library()
            .parse_near(Builder().Append("$nearSphere", center).Append("$maxDistance", scene.AnyAngle()).Finish())
            .value();
    const double distance = near->NearestOf(Builder().Append("at", place).Finish(), "at").value().distance;
    const std::vector<Cell> cells = CellsOf(place, grid).value();
    EXPECT_TRUE(!near->allowed().Contains(distance) || AnyIsIn(cells, near->Cells(grid, true).value()))
        << "seed " << seed;
    for (uint64_t bit = 1; bit <= Cell::Face(0).id; bit *= 4)
      EXPECT_TRUE(near->To(grid, {(cells[0].id & -bit) | bit}).Contains(distance)) << "seed " << seed;
  }
}

TEST(GeoPolygons, NameTheRingThatIsWrong) {
  const Positions outer{{0, 0}, {9, 0}, {9, 9}, {0, 9}}, hole{{1, 1}, {8, 1}, {1, 8}};
  EXPECT_EQ(FaultOf({outer, hole, {{9, 9}, {7, 8}, {8, 7}}}), "");
  EXPECT_EQ(FaultOf({{{0, 0}, {9, 9}, {9, 0}, {0, 9}}}), "ring 0: Edge 0 crosses edge 2");
  EXPECT_EQ(FaultOf({{{0, 0}, {1, 1}, {2, 0}, {2, 2}, {1, 1}, {0, 2}}}), "ring 0: vertex 4 repeats vertex 1");
  EXPECT_THAT(FaultOf({outer, {{0, 0}, {9, 0}, {4, 4}}}), HasSubstr("ring 1: Edge 0 is the same as edge 0 of ring 0"));
  EXPECT_THAT(FaultOf({hole, outer}), HasSubstr("ring 1: a hole must lie inside the first ring"));
  EXPECT_THAT(FaultOf({outer, hole, {{2, 2}, {3, 2}, {2, 3}}}), HasSubstr("ring 2: a hole must"));
}

TEST(GeoPolygons, RefuseHolesThatTogetherCoverTheOutside) {
  const auto slice = [](double west, double east) { return Positions{{0, 89}, {west, 0}, {0, -89}, {east, 0}}; };
  EXPECT_NE(FaultOf({slice(-60, 60), slice(40, -170), slice(170, -40)}), "");
}

// No grid separates these edges, and there are five billion pairs of them.
TEST(GeoPolygons, CanHaveManyLongSpikes) {
  constexpr int kVertices = 100'000;
  Positions star(kVertices);
  for (int i = 0; i < kVertices; ++i) {
    const double angle = 2 * M_PI * i / kVertices, length = i % 2 == 0 ? 10 : 1;
    star[i] = {40 + length * std::cos(angle), 30 + length * std::sin(angle)};
  }
  EXPECT_EQ(FaultOf({star}), "");
  std::swap(star[70'000], star[70'002]);
  EXPECT_THAT(FaultOf({star}), HasSubstr("crosses"));
}

}  // namespace
}  // namespace terrane::geo_test
