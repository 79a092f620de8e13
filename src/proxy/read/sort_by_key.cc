#include "proxy/read/sort_by_key.h"

#include <algorithm>
#include <string>

#include "document/key_encoding.h"

namespace terrane::proxy {
namespace {

// Of the first fields of a key or bound. nullopt: it has fewer.
std::optional<std::string_view> FirstFields(std::string_view key, size_t fields, std::optional<size_t> hashed_field) {
  size_t size = 0;
  for (size_t i = 0; i < fields; ++i) {
    size += i == hashed_field ? document::kHashBytes : document::KeySize(key.substr(size)).value_or(key.size() + 1);
    if (size > key.size()) return std::nullopt;
  }
  return key.substr(0, size);
}

KeyRange KeysWith(std::string_view prefix) {
  return {std::string(prefix), document::PrefixEnd(prefix)};
}

}  // namespace

std::optional<SortByKey> SortByKey::Of(const document::ShardKeyPattern& pattern, const document::SortOrder& sort,
                                       const std::vector<KeyRange>& ranges) {
  if (ranges.empty() || sort.parts().empty()) return std::nullopt;
  const std::vector<std::string>& paths = pattern.paths();
  SortByKey by_key;
  by_key.hashed_field_ = pattern.hashed_field();
  by_key.is_descending_ = sort.parts()[0].descending;
  by_key.fields_ = static_cast<size_t>(std::ranges::find(paths, sort.parts()[0].path) - paths.begin());
  if (by_key.fields_ == paths.size()) return std::nullopt;
  const auto left_out = FirstFields(ranges.front().min, by_key.fields_, pattern.hashed_field());
  if (!left_out || !KeysWith(*left_out).Contains(ranges.back())) return std::nullopt;
  for (const document::SortOrder::Part& part : sort.parts()) {
    const bool is_in_key = by_key.fields_ < paths.size();
    if (part.descending != by_key.is_descending_ || part.path != (is_in_key ? paths[by_key.fields_] : "_id") ||
        by_key.fields_ == pattern.hashed_field())
      return std::nullopt;
    by_key.fields_ += is_in_key ? 1 : 0;
  }
  return by_key;
}

std::string_view SortByKey::SortedFields(std::string_view shard_key) const {
  // A client's token may have any bytes. Without a field, all keys count as equal.
  return FirstFields(shard_key, fields_, hashed_field_).value_or("");
}

KeyRange SortByKey::From(std::string_view shard_key) const {
  const KeyRange equal = KeysWith(SortedFields(shard_key));
  return is_descending_ ? KeyRange{"", equal.max} : KeyRange{equal.min, std::nullopt};
}

bool SortByKey::Precedes(std::string_view shard_key, const std::vector<KeyRange>& ranges) const {
  const std::string_view fields = SortedFields(shard_key);
  if (is_descending_) return ranges.back().max && *ranges.back().max <= fields;
  return fields < ranges.front().min && !ranges.front().min.starts_with(fields);
}

bool SortByKey::BeginsEarlier(const std::vector<KeyRange>& a, const std::vector<KeyRange>& b) const {
  return is_descending_ ? a.back().min > b.back().min : a.front().min < b.front().min;
}

}  // namespace terrane::proxy
