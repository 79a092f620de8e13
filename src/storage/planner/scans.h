// Internal: what conditions mean for one index, and which orders that gives. Pure.
#pragma once

#include "storage/planner/plan.h"

namespace terrane::search {

SharedScan ScanOfDocuments(const document::ShardKeyPattern& shard_key, const Conditions& all,
                           document::Collation asked);

// None: the index lacks matches, and is not `forced`. Several: an array has several conditions.
std::vector<SharedScan> ScansOfIndex(const Index& index, const Conditions& conditions, document::Collation asked,
                                     bool forced);

// Whether the scan meets every element of this part in each match.
bool MeetsAllElements(const Scan& scan, size_t part);

// nullopt: not even the first field of the order comes sorted, or that takes too many streams.
std::optional<Streams> StreamsOf(SharedScan scan, const TotalOrder& order);

// Whether `scan` reads no more entries than `other`, whatever the documents are. Both are for the same conditions.
bool ReadsNoMoreThan(const Scan& scan, const Scan& other);

}  // namespace terrane::search
