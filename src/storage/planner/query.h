// What a statement wants of a collection, and what the planner knows about that. docs/internals/queries.md has the whole way.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/key_range.h"
#include "document/filter.h"
#include "document/index/index_key.h"
#include "document/shard_key.h"
#include "document/sort_order.h"

namespace terrane::search {

// An order in which each document has a place of its own. The default is the key order: by shard key, then by `_id`.
struct TotalOrder {
  document::SortOrder fields;
  bool descending_keys = false;  // among documents with equal fields
};

struct Query {
  enum class Needs {
    kDocuments,         // all matches, in their order
    kCount,             // only their number
    kDistinctValues,    // at least one match for each value of the field `distinct`
    kDistinctElements,  // the same, but the elements of arrays count, and a missing field has no value
    kFirstOfValues,     // at least the first match for each value of the first field of `sort`
  };

  document::Filter filter;
  document::SortOrder sort;         // without parts: key order
  std::optional<TotalOrder> order;  // begins with `sort`. nullopt: ties come as an index with this order has them
  Needs needs = Needs::kDocuments;
  std::string distinct;
  int64_t limit = 0;       // the caller reads at most so many matches, with those that it skips; 0: no limit
  int64_t page_bytes = 0;  // it stops after about so many bytes of them; 0: no limit
  // A sort keeps at most so much. Then the search is stuck, and a new one must continue it.
  int64_t sort_bytes = int64_t{16} << 20;
  bool keeps_failures = false;  // a document for which $expr fails is a match
  // The caller can do without the order. A search that begins gets stuck if the order costs much, and another index helps.
  bool prefers_order = false;
  // The caller reads all matches, in any order, and can begin again without this. A search that makes use of it cannot be
  // resumed, and gets stuck if it has too much to read.
  bool in_any_order = false;
  // Set: the caller reads only these paths of a match, in any order. So an index entry may stand for the document.
  std::optional<std::vector<std::string>> fields;
};

struct Index {
  std::string name;
  uint32_t prefix = 0;  // in the store
  std::shared_ptr<const document::IndexKey> key;
  uint32_t array_fields = 0;                              // as in IndexKey::Entries, for all documents together
  uint32_t id = 0;                                        // of its definition
  document::ValueTypes types = document::kAnyValueTypes;  // like array_fields
  KeyRange span;  // only entries with such values count; for `min` and `max`, in a forced index
};

struct Schema {
  document::ShardKeyPattern shard_key;
  std::vector<Index> indexes;  // that the query may use
  bool forced = false;         // it must use the only one, even if that lacks documents
  KeyRange ids;                // only documents with such an `_id` count; like Index::span
};

}  // namespace terrane::search
