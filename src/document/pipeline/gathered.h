// Internal: what accumulators gather for one group, by kind. Sums and averages are a WholeSum or a
// document::NumberSum.
//
// `bytes` counts the memory that a value holds beyond the size of its struct.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "document/collation.h"
#include "document/pipeline/distinct_values.h"
#include "document/value.h"

namespace terrane::query {

// $stdDevPop, $stdDevSamp, by Welford's method.
struct GatheredDeviation {
  void Add(double number);
  void Merge(const GatheredDeviation& other);
  // Null if there are too few numbers.
  document::Value Result(bool of_sample) const;

  int64_t count = 0;
  double mean = 0;
  double squares = 0;  // the sum of the squared distances to the mean
};

// $min, $max, $first, $last.
class GatheredValue {
 public:
  void Set(document::ValueView next, int64_t* bytes);
  std::optional<document::ValueView> value() const {
    if (!is_set_) return std::nullopt;
    return document::ValueView(type_, {large_ != nullptr ? large_.get() : small_.data(), size_});
  }

 private:
  // Half the size of a document::Value.
  std::unique_ptr<char[]> large_;
  uint32_t size_ = 0;
  document::Type type_ = document::Type::kNull;
  bool is_set_ = false;
  std::array<char, 10> small_{};
};

// $push, $firstN, $lastN.
struct GatheredList {
  explicit GatheredList(int64_t most) : n(most) {}

  void Append(document::ValueView value, int64_t* bytes);
  void AppendOfFirst(document::ValueView value, int64_t* bytes);
  void AppendOfLast(document::ValueView value, int64_t* bytes);
  document::Value Result() const;

  const int64_t n;  // not for $push
  std::vector<document::Value> values;
  size_t oldest = 0;  // where AppendOfLast writes next when there are n values
};

// $addToSet.
struct GatheredSet {
  void Add(document::ValueView value, document::Collation collation, int64_t* bytes);
  document::Value Result() const;

  DistinctValues values;
};

// $mergeObjects.
struct GatheredObject {
  void Add(std::string_view object, int64_t* bytes);
  document::Value Result() const;

  absl::flat_hash_map<std::string, size_t> places;
  std::vector<std::string> elements;
};

// $minN, $maxN, $top, $bottom, $topN, $bottomN: the n entries with the least keys. Of equal ones the earliest stay.
struct GatheredRanking {
  explicit GatheredRanking(int64_t most) : n(most) {}

  struct Entry {
    std::string key;
    int64_t place = 0;  // in the order of arrival
    document::Value value;
    bool operator<(const Entry& other) const {
      const int order = key.compare(other.key);
      return order != 0 ? order < 0 : place < other.place;
    }
  };
  void Add(std::string key, document::ValueView value, int64_t* bytes);
  // The least key first.
  std::vector<const Entry*> Sorted() const;

  const int64_t n;
  std::vector<Entry> heap;  // with the greatest entry in front
  int64_t next_place = 0;
};

}  // namespace terrane::query
