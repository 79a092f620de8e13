// The parts of a search in order: each covers the chunks of one shard, and one request can read from all of them. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cluster/routing/chunk_map.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "proxy/read/placed_documents.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::proxy {

struct SortedPart {
  // In key order, at least one. If the owner of a range is not known, it is a part of its own with copy 0.
  std::vector<routing::ChunkRoute> chunks;
  // Its documents have these shard keys; in order and disjoint. After a merge, other parts have the rest of the chunk.
  std::vector<KeyRange> keys;
  std::optional<v1::SortedPlace> after;  // everything up to here was read
  bool done = false;                     // nothing is left to read
  bool waits = false;                    // it is not asked yet, because a sort by the key has not come to its keys
  bool has_only_places = false;          // its documents are empty, and can only be skipped
  PlacedDocuments documents;             // read but not sent, in order
  size_t last_page = 0;                  // how many documents the last page had
  // The last request must be sent again: to the new owners of the chunks, or without the refused ones.
  enum class Again { kNo, kNewOwners, kAlone } again = Again::kNo;
  std::vector<int> refused;  // as in ShardSortedResponse

  bool Has(std::string_view shard_key) const;
};

// `ranges` are in order and disjoint.
std::vector<SortedPart> SortedPartsOf(const routing::ChunkMap& map, CollectionId collection,
                                      const std::vector<KeyRange>& ranges);

// What takes the place of a part whose request must be sent again. It has no documents that are not sent.
std::vector<SortedPart> Divided(const routing::ChunkMap& map, CollectionId collection, const SortedPart& part);

// Whether all chunks of the part are still on the shard of `first`, which is the route of the first one. If so,
// gives the request the routes of the others.
bool SetOthers(const routing::ChunkMap& map, CollectionId collection, const SortedPart& part,
               const routing::ChunkRoute& first, v1::ShardSortedRequest* request);

}  // namespace terrane::proxy
