// Computes the entries of an index from documents, and finds the entries that a filter needs.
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

// The entries in which a filter finds its documents.
struct IndexSearch {
  std::vector<KeyRange> ranges;  // of values, in order, disjoint
  size_t pinned = 0;             // how many of the first fields have certain values
  bool bounded = false;          // the next field has a least or greatest value
};

// How an index gives documents in an order.
struct IndexOrder {
  // A part of the index. The values of its entries begin with `prefix`, and the rest is the key of `order`, inverted if
  // `backward` is set. The parts must be merged.
  struct Scan {
    std::string prefix;
    KeyRange values;
  };
  std::vector<Scan> scans;
  SortOrder order;        // the order that was asked for, and then the other fields of the index
  bool backward = false;  // read from the last entry to the first
  size_t pinned = 0;      // as in IndexSearch
  bool bounded = false;
};

class IndexKey {
 public:
  struct Part {
    std::string path;
    bool descending = false;
  };
  // `key` is BSON such as {customer: 1, total: -1}. With `sparse`, documents without any of the fields have no entry. With
  // `filter`, only documents that match it; it can contain values, $eq, $gt, $gte, $lt, $lte, {$exists: true} and $and.
  // kInvalidArgument names the field or operator.
  static absl::StatusOr<IndexKey> Parse(std::string_view key, bool sparse = false, std::string_view filter = "");

  const std::vector<Part>& parts() const { return parts_; }
  // "customer_1_total_-1"
  std::string DefaultName() const;
  // The values of an entry as BSON. Numbers may have other types than in the document.
  std::string Decode(std::string_view values) const;
  // The same for people: {"customer": "c-17", "total": 12.5}.
  std::string Describe(std::string_view values) const;

  struct Entries {
    std::vector<std::string> values;  // in order, each once
    bool arrays = false;              // an indexed field is or lies in an array
  };
  // kInvalidArgument: the document cannot be indexed; the message names the field.
  absl::StatusOr<Entries> EntriesOf(std::string_view document) const;

  // nullopt: the index does not help, or has no entry for some of the documents. `arrays`: some document has an array, so
  // two conditions on a field can be met by different elements. The documents in the ranges must still be filtered.
  std::optional<IndexSearch> SearchFor(const Filter& filter, bool arrays) const;
  // nullopt: the index does not have this order, or has no entry for some of the documents. A document with arrays can
  // have several entries in the scans. It belongs to the one whose values are its key in `order`.
  std::optional<IndexOrder> OrderFor(const Filter& filter, const SortOrder& sort, bool arrays) const;

 private:
  struct Needed;
  class Entry;
  static absl::Status ParseNeeded(std::string_view filter, std::vector<Needed>* needed);
  bool HasAllMatches(const Filter& filter) const;

  std::vector<Part> parts_;
  bool sparse_ = false;
  std::optional<Filter> filter_;
  // What the filter of the index says. Each match of a query's filter must meet it, or the index lacks documents.
  std::vector<Needed> needed_;
};

// A condition of a partial index.
struct IndexKey::Needed {
  std::string path;
  std::optional<FieldCondition::Op> op;  // nullopt: the field exists
  Value value;
};

}  // namespace terrane::document
