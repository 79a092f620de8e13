// addShardToZone, removeShardFromZone and updateZoneKeyRange.
#include "cluster/routing/expected_zones.h"
#include "cluster/routing/range_proto.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/collection_kinds.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/sharding/layout.h"
#include "proxy/mongo/sharding/shared_steps.h"
#include "proxy/mongo/sharding/zones.h"
#include "terrane/v1/placement.pb.h"

namespace terrane::mongo {
namespace {

// A move by hand has pinned its chunk, and the balancer would leave that outside of the new zone.
Task UnpinChunksIn(Command& command, const KeyRange& range) {
  v1::ListChunksRequest request;
  v1::ListChunksResponse response;
  request.set_collection(command.collection);
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &response));
  for (const v1::ChunkInfo& info : response.chunks()) {
    if (!info.chunk().pinned() || !range.Overlaps(routing::FromProto(info.chunk().range()))) continue;
    TERRANE_CO_RETURN_IF_ERROR(co_await SetPin(command, info.chunk().range().min(), /*pinned=*/false));
  }
  co_return absl::OkStatus();
}

Task ChangeZoneOfSharded(Command& command, const v1::Collection& record, const ZoneRange& change) {
  TERRANE_CO_ASSIGN_OR_RETURN(const auto pattern, document::ShardKeyPattern::Parse(record.shard_key()));
  TERRANE_CO_ASSIGN_OR_RETURN(ZoneRanges ranges, ZoneRangesOf(record));
  v1::SetZoneRequest request;
  v1::SetZoneResponse response;
  request.set_collection(command.collection);
  *request.mutable_expected_zones() = routing::ExpectedZonesOf(record);
  TERRANE_CO_ASSIGN_OR_RETURN(*request.mutable_zone(), EncodeZone(pattern, change));
  // The admin API would cut the other ranges to fit.
  TERRANE_CO_RETURN_IF_ERROR(ChangeZoneRanges(ShowZone(pattern, request.zone()), &ranges));
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &response));
  if (change.zone.empty()) co_return absl::OkStatus();
  const KeyRange keys = routing::FromProto(request.zone().range());
  co_return co_await UnpinChunksIn(command, keys);
}

// The error is routing::ZonesHaveChanged if the change must begin again.
Task TryZoneChange(Command& command, const ZoneRange& change) {
  v1::Collection record;
  const absl::Status found = co_await FetchRecord(command, &record);
  if (!found.ok() && !IsMissingCollection(found)) co_return found;
  if (found.ok() && !LooksUnsharded(record)) co_return co_await ChangeZoneOfSharded(command, record, change);
  if (!found.ok() && change.zone.empty()) co_return absl::OkStatus();
  TERRANE_CO_RETURN_IF_ERROR(NeedsVersion02(command, "a zone of an unsharded collection"));
  std::shared_ptr<const proxy::OpenCollection> collection;
  TERRANE_CO_RETURN_IF_ERROR(co_await Open(command, IfMissing::kCreate, &collection));
  TERRANE_CO_RETURN_IF_ERROR(RefuseView(command));
  if (!found.ok()) co_return routing::ZonesHaveChanged(command.collection);
  TERRANE_CO_ASSIGN_OR_RETURN(ZoneRanges ranges, ZoneRangesOf(record));
  TERRANE_CO_RETURN_IF_ERROR(ChangeZoneRanges(change, &ranges));
  v1::ConfigureBalancingRequest request;
  v1::ConfigureBalancingResponse response;
  request.set_collection(command.collection);
  request.mutable_options()->set_planned_zones(WriteZoneRanges(ranges));
  *request.mutable_expected_zones() = routing::ExpectedZonesOf(record);
  co_return co_await CallAdmin(command, request, &response);
}

Task ChangeZoneOfCollection(Command& command, const ZoneRange& change) {
  while (true) {
    const absl::Status status = co_await TryZoneChange(command, change);
    if (!routing::IsChangeOfZones(status)) co_return status;
    TERRANE_CO_RETURN_IF_ERROR(co_await command.PauseBeforeAskingAgain());
  }
}

}  // namespace

Task ChangeZonesOfShard(Command& command) {
  v1::TagShardRequest request;
  v1::TagShardResponse response;
  request.set_shard(std::string(command.arguments.Text(command.name)));
  command.arguments.Require("zone");
  const std::string zone(command.arguments.Text("zone"));
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  if (command.name == "addShardToZone") {
    request.add_add(zone);
  } else {
    v1::ListShardsResponse shards;
    v1::ListCollectionsResponse records;
    TERRANE_CO_RETURN_IF_ERROR(co_await FetchShards(command, &shards));
    TERRANE_CO_RETURN_IF_ERROR(co_await FetchRecords(command, "", &records));
    TERRANE_CO_RETURN_IF_ERROR(CheckMayLeaveZone(shards, records, request.shard(), zone));
    request.add_remove(zone);
  }
  co_return co_await CallAdmin(command, request, &response);
}

Task UpdateZoneKeyRange(Command& command) {
  Arguments& arguments = command.arguments;
  ReadFullName(command);
  if (!FindDirect(command.request.command, "zone")) arguments.Require("zone");  // null removes the range
  const ZoneRange change{std::string(arguments.Text("zone")), std::string(arguments.Document("min")),
                         std::string(arguments.Document("max"))};
  TERRANE_CO_RETURN_IF_ERROR(arguments.Finish());
  TERRANE_CO_RETURN_IF_ERROR(CheckZoneBounds(change));
  if (arguments.Any("zone")) {
    v1::ListShardsResponse shards;
    TERRANE_CO_RETURN_IF_ERROR(co_await FetchShards(command, &shards));
    TERRANE_CO_RETURN_IF_ERROR(CheckZoneExists(shards, change.zone));
  }
  while (command.shared.changes_zones.exchange(true)) {
    TERRANE_CO_RETURN_IF_ERROR(co_await command.PauseBeforeAskingAgain());
  }
  const absl::Status status = co_await ChangeZoneOfCollection(command, change);
  command.shared.changes_zones = false;
  co_return status;
}

}  // namespace terrane::mongo
