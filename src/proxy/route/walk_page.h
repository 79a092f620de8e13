// What a Walk gives at a time. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/base/packed_strings.h"
#include "proxy/route/walk_piece.h"

namespace terrane::proxy {

struct WalkPage {
  PackedStrings documents;
  bool is_last = false;
  bool skips = false;  // documents are still to be skipped

  // In key order: where another walk would continue. nullopt: nothing is left.
  std::optional<WalkPiece> rest;
  // The same in a sort order, as a serialized ShardSortedRequest: route.collection_id, order, after and now_ms. Empty: no
  // document was given yet.
  std::string sorted_token;
  bool no_order = false;  // only for the first page of a sort: the caller must sort
};

}  // namespace terrane::proxy
