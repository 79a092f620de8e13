// balancerStatus, balancerStart, balancerStop, configureCollectionBalancing and balancerCollectionStatus.
#include <algorithm>

#include "cluster/routing/range_proto.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/sharding/balancer_documents.h"
#include "proxy/mongo/sharding/layout.h"
#include "terrane/v1/placement.pb.h"

namespace terrane::mongo {
namespace {

// In MongoDB's words; empty: each chunk may stay on its shard.
std::string_view MisplacementOf(const Command& command, const v1::Collection& record, const v1::PlacementPlan& plan) {
  std::map<std::string, v1::ShardBalance> shards;
  for (const v1::ShardBalance& shard : plan.shards()) shards[shard.name()] = shard;
  const CollectionId id(record.id());
  for (const routing::ChunkRoute& chunk : KnownChunks(command, id)) {
    if (shards[chunk.shard].draining()) return "draining";
  }
  for (const v1::Zone& zone : record.zones()) {
    const KeyRange range = routing::FromProto(zone.range());
    for (const routing::ChunkRoute& chunk : KnownChunks(command, id, range)) {
      if (!range.Contains(chunk.range) || std::ranges::count(shards[chunk.shard].tags(), zone.name()) == 0)
        return "zoneViolation";
    }
  }
  return "";
}

bool IsBeingEvened(const v1::Collection& record, const v1::PlacementPlan& plan,
                   const v1::ListMigrationsResponse& running) {
  const auto will_even = [&record](const v1::PlannedStep& step) {
    return step.collection() == record.name() && step.kind() != v1::PlannedStep::MERGE;
  };
  const auto evens = [&record](const v1::Migration& move) {
    return move.collection_id() == record.id() && !move.cause().empty() && move.fold() == 0 && move.partner() == 0;
  };
  return std::ranges::any_of(plan.steps(), will_even) || std::ranges::any_of(running.migrations(), evens);
}

}  // namespace

Task BalancerStatus(Command& command) {
  v1::ListSettingsRequest request;
  v1::ListSettingsResponse settings;
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &settings));
  v1::ListMigrationsRequest list;
  v1::ListMigrationsResponse running;
  list.set_active_only(true);
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, list, &running));
  const auto is_of_balancer = [](const v1::Migration& move) { return !move.cause().empty() && move.fold() == 0; };
  command.reply.Append("mode", IsBalancerOn(settings) ? "full" : "off")
      .Append("inBalancerRound", std::ranges::any_of(running.migrations(), is_of_balancer))
      .Append("numBalancerRounds", int64_t{0});
  co_return absl::OkStatus();
}

Task SwitchBalancer(Command& command) {
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  v1::SetSettingRequest request;
  v1::SetSettingResponse response;
  request.set_name(kBalancerSwitch);
  request.set_value(command.name == "balancerStart" ? "on" : "off");
  co_return co_await CallAdmin(command, request, &response);
}

Task ConfigureCollectionBalancing(Command& command) {
  constexpr int64_t kLargestChunkSize = 1024;
  Arguments& arguments = command.arguments;
  ReadFullName(command);
  v1::BalancingOptions options;
  if (const std::optional<int64_t> size = arguments.Count("chunkSize")) {
    if (*size > kLargestChunkSize)
      co_return Error(Code::kInvalidOptions, "chunkSize is ", *size, "; expected 1 to ", kLargestChunkSize,
                      " MiB, or 0 for the default");
    options.set_chunk_bytes(*size * kBytesOfMebibyte);
  }
  if (arguments.Any("enableAutoMerger")) options.set_never_merge(!arguments.Flag("enableAutoMerger"));
  if (arguments.Any("noBalance")) {
    options.set_off(arguments.Flag("noBalance"));
  } else if (arguments.Any("enableBalancing")) {
    options.set_off(!arguments.Flag("enableBalancing"));
  }
  arguments.Refuse({"defragmentCollection"});
  std::shared_ptr<const proxy::OpenCollection> collection;
  TERRANE_CO_RETURN_IF_ERROR(co_await OpenSharded(command, &collection));
  co_return co_await ConfigureBalancing(command, command.collection, options);
}

Task BalancerCollectionStatus(Command& command) {
  ReadFullName(command);
  std::shared_ptr<const proxy::OpenCollection> collection;
  TERRANE_CO_RETURN_IF_ERROR(co_await OpenSharded(command, &collection));
  v1::Collection record;
  TERRANE_CO_RETURN_IF_ERROR(co_await FetchRecord(command, &record));
  v1::ListSettingsRequest ask_settings;
  v1::ListSettingsResponse settings;
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, ask_settings, &settings));
  v1::GetPlanRequest ask_plan;
  v1::PlacementPlan plan;
  ask_plan.set_collection(command.collection);
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, ask_plan, &plan));
  v1::ListMigrationsRequest ask_moves;
  v1::ListMigrationsResponse running;
  ask_moves.set_active_only(true);
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, ask_moves, &running));
  std::string_view violation = MisplacementOf(command, record, plan);
  if (violation.empty() && IsBeingEvened(record, plan, running)) violation = "chunksImbalance";
  const double own_size = static_cast<double>(record.balancing().chunk_bytes()) / static_cast<double>(kBytesOfMebibyte);
  command.reply.Append("chunkSize", own_size > 0 ? own_size : static_cast<double>(UsualChunkMegabytes(settings)));
  command.reply.Append("balancerCompliant", violation.empty());
  if (!violation.empty()) command.reply.Append("firstComplianceViolation", violation);
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
