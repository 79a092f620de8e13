// The order in which drivers get the matches of a query without a sort: that of the index which suits the filter best. A rule
// chooses it, and no cost, so it is the same for all shards and for each run. Pure.
#pragma once

#include <memory>
#include <span>

#include "document/filter.h"
#include "document/index/index_key.h"
#include "document/shard_key.h"
#include "document/sort_order.h"

namespace terrane::document {

// The fields of that index after those that the filter fixes. Without parts: the key order.
SortOrder OrderOfBestIndex(const Filter& filter, const ShardKeyPattern& shard_key,
                           std::span<const std::shared_ptr<const IndexKey>> indexes);

// In a collection that is spread by a hash, this takes the place of the key order.
SortOrder OrderOfIds();

}  // namespace terrane::document
