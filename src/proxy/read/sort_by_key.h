// A sort that follows the shard key, such as {_id: -1}. Then a chunk's bounds tell where its documents come. Pure.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "common/base/key_range.h"
#include "document/shard_key.h"
#include "document/sort_order.h"

namespace terrane::proxy {

class SortByKey {
 public:
  // The sort may leave out the first fields of the key if they are the same in all `ranges`, and may end with `_id`. It must
  // compare bytes. nullopt: it has another order.
  static std::optional<SortByKey> Of(const document::ShardKeyPattern& pattern, const document::SortOrder& sort,
                                     const std::vector<KeyRange>& ranges);

  // The keys that can come after this one in the sort. Those that the sort finds equal are among them.
  KeyRange From(std::string_view shard_key) const;
  // These two take ranges in key order, at least one.
  // Whether the document comes before all documents of the ranges.
  bool Precedes(std::string_view shard_key, const std::vector<KeyRange>& ranges) const;
  bool BeginsEarlier(const std::vector<KeyRange>& a, const std::vector<KeyRange>& b) const;

 private:
  SortByKey() = default;
  std::string_view SortedFields(std::string_view shard_key) const;

  std::optional<size_t> hashed_field_;
  size_t fields_ = 0;  // of the key, up to the last one that the sort has
  bool is_descending_ = false;
};

}  // namespace terrane::proxy
