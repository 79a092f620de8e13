// The key ranges that a statement still has to visit. Pure.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <string_view>

#include "cluster/routing/chunk_map.h"
#include "proxy/route/router.h"

namespace terrane::proxy {

// What remains of a range.
struct WalkPiece {
  KeyRange range;  // still to be visited
  // From the last page; its shard key is range.min. Empty: begin with the range.
  std::string resume;
  std::shared_ptr<const std::string> filter;  // one of FilterPlan::range_filters; null: the statement's filter
};

// So many pieces of a chunk that share a filter are requested as one range, and the shard skips the keys between them. The
// oldest shards read those.
inline constexpr size_t kLeastTogether = 8;

inline std::deque<WalkPiece> PiecesOf(const FilterPlan& plan) {
  std::deque<WalkPiece> pieces;
  for (size_t i = 0; i < plan.ranges.size(); ++i) {
    pieces.push_back({plan.ranges[i], "", plan.range_filters.empty() ? nullptr : plan.range_filters[i]});
  }
  return pieces;
}

// Divides the pieces at the borders of chunks, and joins those that are requested together. A piece whose owner is not known
// stays whole.
std::deque<WalkPiece> FitToChunks(const routing::ChunkMap& map, CollectionId collection, std::deque<WalkPiece> pieces);

// Lets the piece begin after this resume key. False: the key is not in it.
bool ResumeAfter(std::string_view resume, WalkPiece* piece);

}  // namespace terrane::proxy
