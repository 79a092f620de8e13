// Decides how statements reach their documents, and which of them may run side by side. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "cluster/routing/chunk_map.h"
#include "proxy/write/write.h"

namespace terrane::proxy {

struct WriteRouting {
  const routing::ChunkMap& map;
  const OpenCollection& collection;
  bool is_in_transaction = false;
  bool is_repeatable = false;  // the client may send the write again, to any proxy
  bool has_writer = false;     // see v1::WriteGate
};

enum class Way : uint8_t {
  kOneChunk,    // its shard does all. It may share a request with others
  kFirstMatch,  // several chunks are asked for their first match
  kAllMatches,  // page by page, on all shards at once
  kKeyless,     // as kFirstMatch, but two attempts cannot choose two documents, and it may insert
  kByValue,     // the entry of a global index says where its document is
  kNowhere,     // an upsert for which no shard can decide
};

Way WayOf(const WriteRouting& routing, const Write& write);
// Whether the statement may put its document into another chunk.
bool MayChangeKey(const OpenCollection& collection, const Write& write);

// Statements that run one after the other.
using Lane = std::vector<Write*>;

// For an unordered list: takes the first statements into lanes that may run side by side. Statements that may meet the same
// document get the same lane, or are left for a later call. Shortens `writes`, which must not be empty.
std::vector<Lane> TakeLanes(const WriteRouting& routing, std::span<Write* const>* writes);

// The statements of one request.
struct WriteBatch {
  std::vector<Write*> writes;
  std::vector<uint32_t> chunk_of;                  // for each write, as in WriteStatement
  std::vector<const routing::ChunkRoute*> others;  // in the map
};

// Takes at most `most` statements of the lane for the shard of the first one, which must have Way::kOneChunk. Those of one
// chunk keep their order.
WriteBatch NextBatch(const WriteRouting& routing, const Lane& lane, bool ordered, size_t most);

}  // namespace terrane::proxy
