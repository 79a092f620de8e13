// A random schema, and documents, filters and orders that often meet it and each other, as extended JSON.
#pragma once

#include <functional>
#include <initializer_list>
#include <string>
#include <vector>

#include "common/base/random.h"
#include "storage/planner/query.h"

namespace terrane::search {

// From this seed on, indexes are collated, hashed, wildcards, on positions, or have any partial filter.
inline constexpr uint64_t kFirstSpecialSeed = 2'000'000;
// From this seed on, some values are too long for an index entry. Every other seed has those indexes.
inline constexpr uint64_t kFirstLongSeed = 3'000'000;
// From this seed on, the collection is spread by a hash, and values are short again.
inline constexpr uint64_t kFirstSpreadSeed = 4'000'000;

class RandomSearches {
 public:
  explicit RandomSearches(uint64_t seed);

  const Schema& schema() const { return schema_; }
  std::string Document();

  struct Request {
    std::string filter;
    std::string sort;
    std::string distinct;
  };
  Request NextRequest();

 private:
  using Parts = std::vector<document::SortOrder::Part>;

  std::string OneOf(std::initializer_list<const char*> choices);
  std::string List(int64_t least, int64_t most, const std::function<std::string()>& item);
  std::string Path();
  void Spread();
  Index SpecialIndex(const Parts& key);
  void AddPart(Parts* parts);
  std::string Scalar();
  std::string Any(int depth);
  std::string Object(int depth);
  std::string Operand(const std::string& path);
  std::string Operator(const std::string& path, int depth);
  std::string Operators(const std::string& path, int depth);
  std::string Expression(const std::string& path, int depth);
  std::string ElementMatch();
  std::string Condition(const std::string& path);
  // Mostly for the first fields of some key. `rest` gets the others.
  std::string Filter(int depth, Parts* rest);

  Random random_;
  const bool has_items_;  // "a" has documents
  const bool has_arrays_;
  const bool has_special_indexes_;
  std::vector<std::string> odd_values_;
  std::vector<Parts> keys_;
  std::vector<std::string> partial_filters_;  // for each key
  Schema schema_;
};

}  // namespace terrane::search
