// The documents of SystemOptions::moments, and the searches for them.
//   {_id: "c", w: number of its last write, r: a rank that no other version has, m: true}
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/random.h"

namespace terrane::simulation {

// Their ids are the first letters, so each chunk has some.
inline constexpr size_t kMomentDocuments = 11;
std::string IdOfMomentDocument(size_t document);

struct DocumentVersion {
  size_t document = 0;
  int64_t write = 0;  // 0: it was never written
  bool exists = false;
  bool is_marked = false;
  int64_t rank = 0;

  static DocumentVersion Choose(Random& random, size_t document, int64_t write, uint64_t marked_permille);
  static DocumentVersion Parse(std::string_view bson);
  // The update that makes this version.
  std::string ToUpdate() const;
};

struct MomentQuery {
  enum class Filter { kAll, kMarked, kHighRanks, kMiddleKeys };
  enum class Order { kKey, kRank, kFallingRank, kNone };
  Filter filter = Filter::kAll;
  Order order = Order::kNone;

  bool Matches(const DocumentVersion& version) const;
  // Places grow in the order of the results.
  int64_t PlaceOf(const DocumentVersion& version) const;
  std::string FilterBson() const;
  // Empty: no sort.
  std::string SortBson() const;
  std::string ToString() const;
};

}  // namespace terrane::simulation
