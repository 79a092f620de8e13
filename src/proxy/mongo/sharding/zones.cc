#include "proxy/mongo/sharding/zones.h"

#include <algorithm>

#include "cluster/routing/range_proto.h"
#include "document/extended_json.h"
#include "proxy/mongo/sharding/chunk_bounds.h"
#include "proxy/mongo/sharding/layout.h"

namespace terrane::mongo {
namespace {

constexpr size_t kMostZoneRanges = 1000;

int CompareBounds(std::string_view a, std::string_view b) {
  return document::Compare(ValueView(Type::kDocument, a), ValueView(Type::kDocument, b));
}

std::vector<std::string> FieldsOfBound(std::string_view bound) {
  std::vector<std::string> names;
  for (const Field& field : Fields(bound)) names.emplace_back(field.name);
  return names;
}

std::string TextOfZoneRange(const ZoneRange& range) {
  return StrCat("the range from ", document::ToRelaxedJson(range.min), " to ", document::ToRelaxedJson(range.max));
}

}  // namespace

absl::Status CheckZoneBounds(const ZoneRange& range) {
  if (range.min.empty() || FieldsOfBound(range.min) != FieldsOfBound(range.max))
    return Error(Code::kBadValue, "a zone needs min and max with the same fields");
  if (CompareBounds(range.min, range.max) < 0) return absl::OkStatus();
  return Error(Code::kFailedToParse, "min must be less than max in ", TextOfZoneRange(range));
}

absl::StatusOr<ZoneRanges> ReadZoneRanges(std::string_view array) {
  ZoneRanges ranges;
  for (const Field& element : Fields(array)) {
    if (element.value.type() != Type::kDocument)
      return Error(Code::kTypeMismatch, "field 'zones.", element.name, "' must be {zone, min, max}");
    Arguments fields("zones", element.value.AsDocument());
    const ZoneRange range{std::string(fields.Text("zone")), std::string(fields.Document("min")),
                          std::string(fields.Document("max"))};
    if (range.zone.empty()) fields.Fail(Error(Code::kBadValue, "field 'zones.zone' needs a name"));
    TERRANE_RETURN_IF_ERROR(fields.Finish());
    TERRANE_RETURN_IF_ERROR(CheckZoneBounds(range));
    TERRANE_RETURN_IF_ERROR(ChangeZoneRanges(range, &ranges));
  }
  return ranges;
}

std::string WriteZoneRanges(const ZoneRanges& ranges) {
  ArrayBuilder array;
  for (const ZoneRange& range : ranges)
    array.Add(Object("zone", range.zone).AppendDocument("min", range.min).AppendDocument("max", range.max));
  return ranges.empty() ? "" : array.Finish();
}

absl::Status ChangeZoneRanges(const ZoneRange& change, ZoneRanges* ranges) {
  const auto met = std::ranges::find_if(*ranges, [&change](const ZoneRange& range) {
    return CompareBounds(change.min, range.max) < 0 && CompareBounds(range.min, change.max) < 0;
  });
  if (met == ranges->end()) {
    if (change.zone.empty()) return absl::OkStatus();
    if (ranges->size() >= kMostZoneRanges)
      return Error(Code::kIllegalOperation, "a collection has at most ", kMostZoneRanges, " ranges in zones");
    ranges->push_back(change);
    return absl::OkStatus();
  }
  if (CompareBounds(change.min, met->min) != 0 || CompareBounds(change.max, met->max) != 0 ||
      (!change.zone.empty() && change.zone != met->zone))
    return Error(Code::kRangeOverlapConflict, TextOfZoneRange(change), " overlaps ", TextOfZoneRange(*met), " of zone ",
                 met->zone, "; remove that one with its own bounds");
  if (change.zone.empty()) ranges->erase(met);
  return absl::OkStatus();
}

absl::StatusOr<ZoneRanges> ZoneRangesOf(const v1::Collection& record) {
  if (LooksUnsharded(record)) return ReadZoneRanges(record.balancing().planned_zones());
  TERRANE_ASSIGN_OR_RETURN(const auto pattern, document::ShardKeyPattern::Parse(record.shard_key()));
  ZoneRanges ranges;
  for (const v1::Zone& zone : record.zones()) ranges.push_back(ShowZone(pattern, zone));
  return ranges;
}

ZoneRange ShowZone(const document::ShardKeyPattern& pattern, const v1::Zone& zone) {
  const KeyRange range = routing::FromProto(zone.range());
  return {zone.name(), ShowBound(pattern, range.min), ShowBound(pattern, range.max)};
}

absl::StatusOr<v1::Zone> EncodeZone(const document::ShardKeyPattern& pattern, const ZoneRange& range) {
  const std::vector<std::string> names = FieldsOfBound(range.min);
  if (std::ranges::mismatch(names, pattern.paths()).in1 != names.end())
    return Error(Code::kShardKeyNotFound, TextOfZoneRange(range), " must have the first fields of the shard key ",
                 pattern.ToString());
  TERRANE_ASSIGN_OR_RETURN(const KeyRange keys, ReadKeyRange(pattern, range.min, range.max));
  v1::Zone zone;
  zone.set_name(range.zone);
  routing::ToProto(keys, zone.mutable_range());
  return zone;
}

std::vector<std::string> ShardsInZone(const v1::ListShardsResponse& shards, std::string_view zone) {
  std::vector<std::string> names;
  for (const v1::Shard& shard : shards.shards()) {
    if (!shard.has_drain() && std::count(shard.tags().begin(), shard.tags().end(), zone) > 0)
      names.push_back(shard.name());
  }
  return names;
}

absl::Status CheckZoneExists(const v1::ListShardsResponse& shards, std::string_view zone) {
  if (!ShardsInZone(shards, zone).empty()) return absl::OkStatus();
  return Error(Code::kZoneNotFound, "zone '", zone, "' has no shard; use addShardToZone first");
}

absl::Status CheckMayLeaveZone(const v1::ListShardsResponse& shards, const v1::ListCollectionsResponse& records,
                               std::string_view shard, std::string_view zone) {
  const std::vector<std::string> members = ShardsInZone(shards, zone);
  if (members.size() != 1 || members.front() != shard) return absl::OkStatus();
  for (const v1::CollectionInfo& info : records.collections()) {
    TERRANE_ASSIGN_OR_RETURN(const ZoneRanges ranges, ZoneRangesOf(info.collection()));
    if (std::ranges::any_of(ranges, [zone](const ZoneRange& range) { return range.zone == zone; }))
      return Error(Code::kZoneStillInUse, shard, " is the last shard of zone ", zone, ", which has a range of ",
                   info.collection().name());
  }
  return absl::OkStatus();
}

}  // namespace terrane::mongo
