// Computes the entries of an index from documents.
//
//   values of an entry := the encodings (key_encoding.h) of the indexed fields, one after the other; those of descending
//                         fields with all bits inverted
//
// Entries are stored, so this format, number 1, never changes. A better one gets a new number and stays beside it:
// replicas of different versions must compute the same entries.
//
// A document has one entry, or one for each element if an indexed field is or lies in an array:
// - A missing field counts as null, an empty array as undefined.
// - Fields in the same array are taken from the same element ({items.sku: 1, items.count: 1}). Two arrays in one document
//   cannot be indexed together.
//
// Format 2 is the same, with what older programs do not know:
// - With a collation, each text is replaced by its sort key.
// - A hashed field is a number: the first 53 bits of HashValue. It must not be or lie in an array.
// - A number in a path means that element of an array, if the array has it.
// - "$**" is two values, path and value, once for each of wildcard_paths.h. The other fields must not have arrays.
// - The filter may have $in, $or, $type and any values.
//
// Immutable after Parse, thread-safe, never blocks.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/key_range.h"
#include "document/collation.h"
#include "document/filter.h"
#include "document/index/wildcard_paths.h"
#include "document/sort_order.h"

namespace terrane::document {

inline constexpr uint32_t kIndexFormat = 1;
inline constexpr uint32_t kNewestIndexFormat = 2;
// Limits for one document and one index.
inline constexpr size_t kMaxIndexedBytes = size_t{16} * 1024;  // of one entry's values
inline constexpr size_t kMaxIndexEntries = 100'000;
inline constexpr size_t kSecondArrayBit = 16;  // see Entries

class IndexKey {
 public:
  using Part = SortOrder::Part;
  // `key` is BSON such as {customer: 1, total: -1}. With `sparse`, documents without any of the fields have no entry. With
  // `filter`, only documents that match it; it can contain values, $eq, $gt, $gte, $lt, $lte, $in, $type, {$exists: true}, $and and $or.
  // kInvalidArgument names the field or operator.
  static absl::StatusOr<IndexKey> Parse(std::string_view key, bool sparse = false, std::string_view filter = "",
                                        std::string_view collation = "", std::string_view wildcard_projection = "");
  // For a v1::Index.
  template <typename Definition>
  static absl::StatusOr<IndexKey> Of(const Definition& index) {
    return Parse(index.key(), index.sparse(), index.filter(), index.collation(), index.wildcard_projection());
  }

  const std::vector<Part>& parts() const { return parts_; }
  bool sparse() const { return sparse_; }
  const std::optional<Filter>& filter() const { return filter_; }
  Collation collation() const { return collation_; }
  // The first format that has all this.
  uint32_t format() const { return format_; }
  enum class Kind { kPlain, kHashed, kWildcard };
  Kind kind() const { return kind_; }
  // The part that is hashed, or has the wildcard.
  size_t special_part() const { return special_part_; }
  const WildcardPaths& wildcard() const { return wildcard_; }
  // What a hashed part stores for a value, whose texts are sort keys already.
  static Value Hashed(ValueView value);
  // "customer_1_total_-1"
  std::string DefaultName() const;
  // The values of an entry as BSON. Numbers may have other types than in the document.
  std::string Decode(std::string_view values) const;
  // The same for people: {"customer": "c-17", "total": 12.5}.
  std::string Describe(std::string_view values) const;

  struct Entries {
    std::vector<std::string> values;  // in order, each once
    // Bit i: field i is or lies in an array. Bit kSecondArrayBit + i: its path has a second array. An index with more
    // fields than that has only the first kind. A wildcard index has the bits of WildcardPaths.
    uint32_t array_fields = 0;
  };
  // kInvalidArgument: the document cannot be indexed; the message names the field.
  absl::StatusOr<Entries> EntriesOf(std::string_view document) const;

 private:
  class Entry;
  absl::Status AddPart(const Field& field, std::string_view wildcard_projection);

  std::vector<Part> parts_;
  bool sparse_ = false;
  std::optional<Filter> filter_;
  Collation collation_;
  uint32_t format_ = kIndexFormat;
  Kind kind_ = Kind::kPlain;
  size_t special_part_ = 0;
  WildcardPaths wildcard_;
};

}  // namespace terrane::document
