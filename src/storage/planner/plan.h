// The ways to find the matches of a query. The planner is pure.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/key_range.h"
#include "storage/planner/conditions.h"
#include "storage/planner/cover.h"
#include "storage/planner/listed_or.h"
#include "storage/planner/query.h"

namespace terrane::search {

// The part of an index in which all matches lie. The documents are like an index over shard key and `_id`.
struct Scan {
  const Index* index = nullptr;  // null: the documents
  std::vector<document::SortOrder::Part> parts;
  uint32_t array_fields = 0;      // as in IndexKey::Entries, for these parts
  uint32_t unordered = 0;         // bit i: part i is hashed, shortened, or has texts in another order than the query
  std::vector<Bounds> bounds;     // for each part
  std::vector<Intervals> stored;  // the same as the keys have them: inverted or hashed
  bool exact = false;             // all that lies in the bounds matches
  bool helps = false;             // it need not read everything
  bool tight = false;             // it hardly reads anything outside of the bounds

  std::optional<size_t> ranked_part;  // that has the terms of $text, or the cells of $near
                                      // Only for the documents:
  std::optional<size_t> hashed_part;
  size_t key_parts = 0;
  std::vector<KeyRange> keys;
  Intervals ids;
  std::optional<std::vector<std::pair<std::string, std::string>>> named;  // shard key and id of each, in order

  bool HasArrays(size_t part) const { return (array_fields >> part & 1U) != 0; }
  bool HasOrder(size_t part) const { return (unordered >> part & 1U) == 0; }
};
using SharedScan = std::shared_ptr<const Scan>;

// A scan as sorted streams: one for each combination of values of its first parts.
struct Streams {
  SharedScan scan;
  size_t fixed_parts = 0;
  std::vector<std::string> prefixes = {""};
  bool backward = false;
  size_t sorted_parts = 0;  // so many of the first fields of the order come sorted
  bool has_order = true;    // all do, and ties too
};

struct Plan {
  enum class Kind {
    kStream,     // merges `streams`
    kGather,     // collects the keys of the documents from all `branches`, and sorts them
    kCount,      // counts the entries of the only scan
    kDistinct,   // like kGather, but jumps to the next value after a match
    kRanked,     // reads the only scan by score or distance
    kUnordered,  // gives the entries of the only scan as they come; see Query::in_any_order
  };
  Kind kind = Kind::kStream;
  std::vector<Streams> streams;
  std::vector<std::vector<SharedScan>> branches;  // of an $or. Any of its scans serves a branch
  bool exact = false;                             // as in Scan
  bool helps = false;
  // It sorts the matches that are equal in the first `sorted_parts` fields of the order.
  bool sorts = false;
  size_t sorted_parts = 0;
  bool covered = false;  // all its scans are of indexes that cover the query
};

// Candidates refer to the other fields, so this never moves.
struct Plans {
  Query query;
  Schema schema;
  TotalOrder order;
  document::Collation collation;   // of the filter; also for the order
  SharedScan documents;            // every plan keeps to its keys and ids
  std::vector<Plan> candidates;    // at least one
  std::optional<ListedOr> listed;  // decides the filter faster
  std::vector<Cover> covers;

  // Whether some plan has the order without a sort. Otherwise each page would sort again.
  bool HasOrder() const;
  // Whether some plan reads only a part of an index, and has the order without a look at arrays.
  bool HasOrderOfIndex() const;
  // Null: the index does not cover the query.
  const Cover* CoverOf(const Index* index) const;
};

std::shared_ptr<const Plans> MakePlans(Query query, Schema schema);

}  // namespace terrane::search
