// Ranges of zones as drivers write them: {zone, min, max}. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "document/shard_key.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::mongo {

struct ZoneRange {
  std::string zone;  // empty: the range is to be removed
  std::string min;   // this one and the next: BSON
  std::string max;
};
using ZoneRanges = std::vector<ZoneRange>;

// Both bounds have the same fields, and `min` is less.
absl::Status CheckZoneBounds(const ZoneRange& range);
// From a BSON array, which may be empty. The ranges must not overlap.
absl::StatusOr<ZoneRanges> ReadZoneRanges(std::string_view array);
std::string WriteZoneRanges(const ZoneRanges& ranges);
// Adds the range, or removes the one with its bounds. RangeOverlapConflict: it overlaps a different one.
absl::Status ChangeZoneRanges(const ZoneRange& change, ZoneRanges* ranges);

// The zones of a collection, or those that wait until it is sharded.
absl::StatusOr<ZoneRanges> ZoneRangesOf(const v1::Collection& record);
// With all fields of the key.
ZoneRange ShowZone(const document::ShardKeyPattern& pattern, const v1::Zone& zone);
absl::StatusOr<v1::Zone> EncodeZone(const document::ShardKeyPattern& pattern, const ZoneRange& range);

// Without shards that drain.
std::vector<std::string> ShardsInZone(const v1::ListShardsResponse& shards, std::string_view zone);
absl::Status CheckZoneExists(const v1::ListShardsResponse& shards, std::string_view zone);
// ZoneStillInUse: the zone has a range, and no other shard.
absl::Status CheckMayLeaveZone(const v1::ListShardsResponse& shards, const v1::ListCollectionsResponse& records,
                               std::string_view shard, std::string_view zone);

}  // namespace terrane::mongo
