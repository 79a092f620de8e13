// What filters and indexes need for searches of places. The library `geo` has it; only servers link that, so that clients
// stay small. All of it is immutable and thread-safe.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/value.h"

namespace terrane::document {

// What a geo index divides into cells: the sphere, or a square.
struct Grid {
  bool is_flat = false;
  double min = -180;
  double max = 180;
};

struct CellRange {
  uint64_t first = 0;
  uint64_t last = 0;
};

// A cell has four children, down to level 30. Its number lies in the middle of those of all cells inside it.
struct Cell {
  static constexpr int kFacesOfSphere = 6;  // a square has only face 0
  static Cell Face(int face) { return {static_cast<uint64_t>(2 * face + 1) << 60}; }
  uint64_t lowest_bit() const { return id & (~id + 1); }
  bool is_leaf() const { return lowest_bit() == 1; }
  CellRange inside() const { return {id - lowest_bit() + 1, id + lowest_bit() - 1}; }
  std::array<Cell, 4> children() const {
    const uint64_t step = lowest_bit() / 4;
    return {{{id - 3 * step}, {id - step}, {id + step}, {id + 3 * step}}};
  }
  // As an index has it. A timestamp is BSON's only unsigned number.
  Value ToValue() const { return Value::Timestamp(static_cast<uint32_t>(id >> 32), static_cast<uint32_t>(id)); }

  uint64_t id = 0;
};

// The operand of $geoWithin or $geoIntersects.
class GeoSearch {
 public:
  virtual ~GeoSearch() = default;
  virtual bool Matches(ValueView location) const = 0;
  // Each match has a cell in these ranges. nullopt: the grid does not help. `only_leaves`: the index has no other cells.
  virtual std::optional<std::vector<CellRange>> Cells(const Grid& grid, bool only_leaves) const = 0;
};

// That of $near, $nearSphere or $geoNear.
class NearSearch : public GeoSearch {
 public:
  struct Distances {
    double least = 0;
    double greatest = 0;
    bool Contains(double distance) const { return distance >= least && distance <= greatest; }
  };
  struct Nearest {
    double distance = 0;
    ValueView location;
  };
  virtual bool CanUse(const Grid& grid) const = 0;
  // Of the locations at the path. nullopt: there is none.
  virtual std::optional<Nearest> NearestOf(std::string_view document, std::string_view path) const = 0;
  // The nearest location of a match has such a distance.
  virtual Distances allowed() const = 0;
  // Of all points of the cell, with room for rounding.
  virtual Distances To(const Grid& grid, Cell cell) const = 0;
};

struct GeoLibrary {
  // They cover the locations at the path. kInvalidArgument says what is wrong with one.
  absl::StatusOr<std::vector<Cell>> (*cells_of)(const Grid& grid, std::string_view document, std::string_view path);
  absl::StatusOr<std::shared_ptr<const GeoSearch>> (*parse_region)(std::string_view op, ValueView operand);
  // `operators` has $near or $nearSphere, and perhaps $minDistance and $maxDistance.
  absl::StatusOr<std::shared_ptr<const NearSearch>> (*parse_near)(std::string_view operators);
  uint64_t (*fingerprint)();
};

// A program sets it before it starts a thread. Null: geo operators are refused, and geo indexes can only be parsed.
inline const GeoLibrary* geo_library = nullptr;

}  // namespace terrane::document
