// Time series and clustered collections, as drivers ask for them and see them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "proxy/mongo/command.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::mongo {

// Reads the field `timeseries` of create or shardCollection, if it is there.
void ReadTimeSeries(Arguments& arguments, v1::CollectionOptions* options);
// Reads the field `clusteredIndex` of create, if it is there.
void ReadClusteredIndex(Arguments& arguments, v1::CollectionOptions* options);

// For what an older metadata service would ignore.
absl::Status NeedsVersion02(const Command& command, std::string_view what);

// Tools that dump or restore a time series use MongoDB's collection of its buckets. They would find it empty here, or fill
// a collection that queries of the time series do not read.
absl::Status RefuseBuckets(const Command& command);

// How a collection with these options lists its index on `_id`. Empty: not at all.
std::string SpecOfIdIndex(const v1::Index& index, const v1::CollectionOptions& options);

}  // namespace terrane::mongo
