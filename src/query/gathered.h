// Internal: what accumulators gather for one group, by kind. Sums and averages are a document::NumberSum.
//
// `bytes` counts the memory that a value holds beyond the size of its struct.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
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
struct GatheredValue {
  void Set(document::ValueView next, int64_t* bytes);

  std::optional<document::Value> value;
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
  // Values with the same key count once.
  void Add(std::string key, document::ValueView value, int64_t* bytes);
  document::Value Result() const;

  absl::flat_hash_set<std::string> keys;
  std::vector<document::Value> values;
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
  std::vector<Entry> Sorted() const;

  const int64_t n;
  std::vector<Entry> heap;  // with the greatest entry in front
  int64_t next_place = 0;
};

}  // namespace terrane::query
