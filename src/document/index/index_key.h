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
// Immutable after Parse, thread-safe, never blocks.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/key_range.h"
#include "document/filter.h"
#include "document/sort_order.h"

namespace terrane::document {

inline constexpr uint32_t kIndexFormat = 1;
// Limits for one document and one index.
inline constexpr size_t kMaxIndexedBytes = size_t{16} * 1024;  // of one entry's values
inline constexpr size_t kMaxIndexEntries = 100'000;
inline constexpr size_t kSecondArrayBit = 16;  // see Entries

class IndexKey {
 public:
  using Part = SortOrder::Part;
  // `key` is BSON such as {customer: 1, total: -1}. With `sparse`, documents without any of the fields have no entry. With
  // `filter`, only documents that match it; it can contain values, $eq, $gt, $gte, $lt, $lte, {$exists: true} and $and.
  // kInvalidArgument names the field or operator.
  static absl::StatusOr<IndexKey> Parse(std::string_view key, bool sparse = false, std::string_view filter = "");

  const std::vector<Part>& parts() const { return parts_; }
  bool sparse() const { return sparse_; }
  const std::optional<Filter>& filter() const { return filter_; }
  // "customer_1_total_-1"
  std::string DefaultName() const;
  // The values of an entry as BSON. Numbers may have other types than in the document.
  std::string Decode(std::string_view values) const;
  // The same for people: {"customer": "c-17", "total": 12.5}.
  std::string Describe(std::string_view values) const;

  struct Entries {
    std::vector<std::string> values;  // in order, each once
    // Bit i: field i is or lies in an array. Bit kSecondArrayBit + i: its path has a second array. An index with more
    // fields than that has only the first kind.
    uint32_t array_fields = 0;
  };
  // kInvalidArgument: the document cannot be indexed; the message names the field.
  absl::StatusOr<Entries> EntriesOf(std::string_view document) const;

 private:
  class Entry;

  std::vector<Part> parts_;
  bool sparse_ = false;
  std::optional<Filter> filter_;
};

}  // namespace terrane::document
