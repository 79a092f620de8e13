// listShards, addShard and removeShard.
#include <algorithm>

#include "absl/strings/str_split.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/sharding/config_collections.h"
#include "proxy/mongo/sharding/layout.h"
#include "proxy/mongo/sharding/zones.h"
#include "terrane/v1/placement.pb.h"

namespace terrane::mongo {
namespace {

bool HasReplicaAt(const v1::Shard& shard, const std::string& endpoint) {
  return std::ranges::count(shard.replicas(), endpoint, &v1::ShardReplica::endpoint) > 0;
}

// `address` is "name/host,host", or only the hosts.
bool IsAddressOfShard(const v1::Shard& shard, std::string_view address) {
  if (address.starts_with(shard.name() + "/")) address.remove_prefix(shard.name().size() + 1);
  const std::vector<std::string> hosts = absl::StrSplit(ToAbsl(address), ',');
  return std::ranges::all_of(hosts, [&shard](const std::string& host) { return HasReplicaAt(shard, host); });
}

// Refuses what could not end with the removal of the shard.
Task BeginDrain(Command& command, const v1::ListShardsResponse& shards, const v1::Shard& shard) {
  v1::StatusRequest ask;
  v1::StatusResponse status;
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, ask, &status));
  for (const v1::MetadataNode& node : status.metadata()) {
    if (!HasReplicaAt(shard, node.endpoint())) continue;
    co_return Error(Code::kIllegalOperation, "the node at ", node.endpoint(), " runs shard ", shard.name(),
                    " and the metadata service; use `terrane node retire`");
  }
  v1::ListCollectionsResponse records;
  TERRANE_CO_RETURN_IF_ERROR(co_await FetchRecords(command, "", &records));
  for (const std::string& zone : shard.tags())
    TERRANE_CO_RETURN_IF_ERROR(CheckMayLeaveZone(shards, records, shard.name(), zone));
  v1::DrainShardsRequest request;
  v1::PlacementPlan plan;
  request.add_shards(shard.name());
  request.set_unpin(true);
  co_return co_await CallAdmin(command, request, &plan);
}

// A drain takes the unsharded collections along, so it leaves nothing for the operator to move.
void TellOfDrain(Command& command, std::string_view message, std::string_view state) {
  command.reply.Append("msg", message).Append("state", state).Append("shard", command.value);
  if (state != "completed")
    command.reply.Append("dbsToMove", ArrayBuilder()).Append("collectionsToMove", ArrayBuilder());
}

Task RemoveIfDrained(Command& command, const std::string& shard) {
  v1::GetPlanRequest ask;
  v1::PlacementPlan plan;
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, ask, &plan));
  v1::ShardBalance left;
  for (const v1::ShardBalance& one : plan.shards()) {
    if (one.name() == shard) left = one;
  }
  if (left.chunks() == 0 && left.open_moves() == 0) {
    v1::RemoveShardRequest request;
    v1::RemoveShardResponse response;
    request.set_shard(shard);
    const absl::Status removed = co_await ChangeCollections(command, request, &response);
    if (removed.ok()) TellOfDrain(command, "removeshard completed successfully", "completed");
    if (!absl::IsFailedPrecondition(removed)) co_return removed;
    left.set_drain_waits(std::string(MessageOf(removed)));
  }
  TellOfDrain(command, "draining ongoing", "ongoing");
  constexpr int64_t kNothing = 0;
  command.reply.Append("remaining", Object("chunks", left.chunks())
                                        .Append("collectionsToMove", kNothing)
                                        .Append("dbs", kNothing)
                                        .Append("jumboChunks", kNothing));
  if (!left.drain_waits().empty()) command.reply.Append("note", left.drain_waits());
  co_return absl::OkStatus();
}

}  // namespace

Task ListShards(Command& command) {
  command.collection = "config.shards";
  command.arguments.Refuse({"filter"});
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.status());
  Documents documents;
  TERRANE_CO_RETURN_IF_ERROR(co_await ReadConfig(command, &documents));
  ArrayBuilder shards;
  for (const std::string& shard : documents) shards.AddDocument(shard);
  command.reply.Append("shards", shards);
  co_return absl::OkStatus();
}

// A shard registers when it starts, so this only confirms it.
Task AddShard(Command& command) {
  const std::string_view address = command.arguments.Text(command.name), name = command.arguments.Text("name");
  command.arguments.Refuse({"maxSize"});
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  v1::ListShardsResponse shards;
  TERRANE_CO_RETURN_IF_ERROR(co_await FetchShards(command, &shards));
  for (const v1::Shard& shard : shards.shards()) {
    if (!IsAddressOfShard(shard, address)) continue;
    if (!name.empty() && name != shard.name())
      co_return Error(Code::kIllegalOperation, "this shard has the name ", shard.name(), ", not ", name);
    if (shard.has_drain())
      co_return Error(Code::kIllegalOperation, shard.name(),
                      " is being removed; `terrane shard drain --cancel` keeps it");
    command.reply.Append("shardAdded", shard.name());
    co_return absl::OkStatus();
  }
  co_return Error(Code::kOperationFailed, "no shard has the address '", address,
                  "'. A shard joins when it starts; listShards names those that have");
}

Task RemoveShard(Command& command) {
  const std::string name(command.arguments.Text(command.name));
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  v1::ListShardsResponse shards;
  TERRANE_CO_RETURN_IF_ERROR(co_await FetchShards(command, &shards));
  const auto shard = std::ranges::find(shards.shards(), name, &v1::Shard::name);
  if (shard == shards.shards().end()) co_return Error(Code::kShardNotFound, "there is no shard '", name, "'");
  if (shard->has_drain()) co_return co_await RemoveIfDrained(command, name);
  TERRANE_CO_RETURN_IF_ERROR(co_await BeginDrain(command, shards, *shard));
  TellOfDrain(command, "draining started successfully", "started");
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
