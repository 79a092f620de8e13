// The routes of one collection: which shard owns which keys. Sorted and disjoint.
//
// Immutable. The routes are stored in blocks, and a change makes a new version that shares all unchanged blocks. So
// readers never wait, and a change takes microseconds, however many chunks there are. Pure, thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"
#include "common/base/key_range.h"

namespace terrane::routing {

// What a proxy knows about a chunk, or about the part of it for which no newer route has arrived.
struct ChunkRoute {
  KeyRange range;
  CopyId copy;
  Token token;
  ShardName shard;
  friend bool operator==(const ChunkRoute&, const ChunkRoute&) = default;
};

class ChunkRoutes {
 public:
  ChunkRoutes() = default;

  // The route that contains the key; null if none is known. Valid as long as this version.
  const ChunkRoute* Find(std::string_view key) const;
  // The routes that overlap the range, in key order. There may be gaps.
  std::vector<const ChunkRoute*> Overlapping(const KeyRange& range) const;
  // Calls fn(const ChunkRoute&) for each route, in key order.
  template <typename Fn>
  void ForEach(Fn fn) const {
    for (const BlockRef& ref : blocks_) {
      for (const ChunkRoute& route : ref.block->routes) fn(route);
    }
  }
  size_t size() const { return size_; }

  // Returns the next version. Each update replaces the known routes in its range, except those with a greater token: an
  // old message must not bring back an old owner (trap T06). Parts of old routes outside of the range stay.
  ChunkRoutes With(const std::vector<ChunkRoute>& updates) const;

 private:
  // The routes of a block are sorted and disjoint. No block is empty.
  static constexpr size_t kBlockRoutes = 256;
  struct Block {
    explicit Block(std::vector<ChunkRoute> routes);
    std::vector<uint64_t> prefixes;  // of the routes' first keys; comparing them avoids reading the strings
    std::vector<ChunkRoute> routes;
  };
  struct BlockRef {
    uint64_t prefix;  // of the block's first key
    std::shared_ptr<const Block> block;
  };

  // Index of the last block whose first key is <= key; 0 if there is none. REQUIRES: there are blocks.
  size_t BlockOf(std::string_view key) const;
  void Apply(const ChunkRoute& update);
  void Rebuild(std::vector<ChunkRoute> updates);
  void ReplaceBlocks(size_t first, size_t last, std::vector<ChunkRoute> routes);

  std::vector<BlockRef> blocks_;
  size_t size_ = 0;
};

}  // namespace terrane::routing
