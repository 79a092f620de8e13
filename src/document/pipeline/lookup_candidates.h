// Internal: the documents of the other collection that a $lookup has read for many searches at once.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "document/pipeline/lookup_plan.h"
#include "document/pipeline/stage.h"

namespace terrane::query {

class LookupCandidates {
 public:
  // `keys` are those of the plan.
  LookupCandidates(const std::vector<LookupKey>& keys, RunState* state);

  void Add(std::string document);
  int64_t bytes() const { return held_.bytes(); }

  // Those that the search may need, in the order in which they were added. Valid as long as this object.
  std::vector<std::string_view> For(const LookupSearch& search) const;

 private:
  using Places = std::vector<size_t>;  // in documents_, ascending
  struct Table {
    std::string_view path;  // empty: it is not used
    absl::flat_hash_map<std::string, Places> by_value;
  };

  // Both are for the last document.
  void AddTo(Table* table);
  void AddValue(document::ValueView value, Table* table);
  // The documents that may have one of the values. The result may lie in `joined`.
  const Places& PlacesOf(const Table& table, const std::vector<document::Value>& values, Places* joined) const;

  const document::Collation collation_;
  HeldMemory held_;
  std::deque<std::string> documents_;
  std::vector<Table> tables_;  // one for each key
};

}  // namespace terrane::query
