// What a Walk gives at a time. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "common/base/packed_strings.h"
#include "proxy/route/walk_piece.h"

namespace terrane::proxy {

// What a batch can still take.
struct Room {
  static constexpr size_t kBytesBeside = 10;  // each document of a driver's batch has a type and a name

  // Whether a document of this size fits after those that have `used` bytes.
  bool Has(size_t count, size_t used, size_t size) const {
    return static_cast<int64_t>(count) < documents &&
           ((is_empty && count == 0) || used + size + (count + 1) * kBytesBeside <= bytes);
  }
  void Take(const PackedStrings& page) {
    if (documents != INT64_MAX) documents -= std::min<int64_t>(documents, std::ssize(page));
    bytes -= std::min(bytes, page.bytes() + page.size() * kBytesBeside);
    is_empty = is_empty && page.empty();
  }
  bool operator==(const Room&) const = default;

  int64_t documents = INT64_MAX;
  size_t bytes = SIZE_MAX;
  bool is_empty = true;  // the first document may have any size
};

struct WalkPage {
  PackedStrings documents;
  bool is_last = false;
  bool is_full = false;   // there is another document, but no room for it
  bool is_named = false;  // it was read by its key, so it has no place
  bool skips = false;     // documents are still to be skipped

  // In key order: where another walk would continue. nullopt: nothing is left.
  std::optional<WalkPiece> rest;
  uint64_t began = 0;  // as in SearchOptions
  // The same in a sort order, as a serialized ShardSortedRequest: route.collection_id, order, after and now_ms. Empty: the
  // walk has not got further.
  std::string sorted_token;
  int64_t skip_after_token = 0;
  bool is_sorted_whole = false;  // the shards have sorted all matches, and the walk has them
  bool no_order = false;         // only for the first page of a sort: the caller must sort
};

}  // namespace terrane::proxy
