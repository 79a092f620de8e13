// Internal: the documents of the other collection that a $lookup has read for many searches at once.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "query/lookup_plan.h"
#include "query/stage.h"

namespace terrane::query {

class LookupCandidates {
 public:
  // `key_path` is that of the plan.
  LookupCandidates(std::string_view key_path, RunState* state);

  void Add(std::string document);
  int64_t bytes() const { return held_.bytes(); }

  // Those that the search may need, in the order in which they were added. Valid as long as this object.
  std::vector<std::string_view> For(const LookupSearch& search) const;

 private:
  void AddKey(document::ValueView key);

  const std::string_view key_path_;  // empty: there is no table
  const document::Collation collation_;
  HeldMemory held_;
  std::deque<std::string> documents_;
  absl::flat_hash_map<std::string, std::vector<size_t>> by_key_;
};

}  // namespace terrane::query
