#include "metadata/placement/spreading.h"

#include <mutex>
#include <optional>

#include "cluster/workload/reach.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "document/shard_key.h"
#include "metadata/balancer/arrival.h"
#include "metadata/catalog/collection_frontend.h"
#include "metadata/node.h"
#include "metadata/placement/zone_condition.h"
#include "metadata/reshard/reshard_frontend.h"
#include "metadata/state/global_indexes.h"
#include "metadata/state/resharding.h"

namespace terrane::metadata {
namespace {

std::string WhyItCannotSpread(const v1::Collection& collection) {
  if (!collection.unsharded() && !collection.spread()) return "it has a shard key";
  if (collection.options().has_view_on()) return "it is a view";
  if (collection.options().has_capped_bytes()) return "it is capped";
  if (IsBeingResharded(collection)) return "it is being resharded";
  // A cutover keeps its collections closed for as long as it fills them.
  if (collection.write_gate().closed() && !collection.write_gate().covers_database()) return "it is closed to writes";
  const std::string& name = collection.name();
  return name.find(".tmp.agg_out.") == name.find('.') ? "$out is filling it" : "";
}

// `field`: as for SpreadAsPlanned.
absl::StatusOr<std::string> KeyOfSpread(const std::string& field) {
  if (field.empty()) return UnshardedKey();
  const absl::StatusOr<document::ShardKeyPattern> pattern = document::ShardKeyPattern::OfSpread(field);
  if (!pattern.ok()) return Annotate(pattern.status(), "field");
  return pattern->spec();
}

absl::StatusOr<v1::CommandResult> CommitSpread(Node& node, const std::string& name, const std::string& note,
                                               bool by_balancer, MonotonicTime deadline) {
  v1::MetadataCommand command;
  command.set_request_id(NewUniqueBytes());
  command.set_note(note);
  command.mutable_shard_collection()->set_name(name);
  command.mutable_shard_collection()->set_spreads(true);
  command.mutable_shard_collection()->set_by_balancer(by_balancer && node.CheckLevel(kVersion03Level).ok());
  return node.Commit(std::move(command), deadline);
}

}  // namespace

std::string WhyBalancerKeepsWhole(const v1::Collection& collection) {
  return collection.balancing().never_spread() ? "that is forbidden for it (terrane balancer set --spread on)"
                                               : WhyItCannotSpread(collection);
}

absl::StatusOr<v1::Collection> CollectionToPlace(Node& node, const std::string& name) {
  std::optional<v1::Collection> found;
  node.Read([&](const State& state) {
    if (const State::CollectionEntry* const entry = state.FindCollection(name)) found = entry->record;
  });
  if (!found) return NoSuchCollection(node, name);
  return *std::move(found);
}

absl::Status SpreadAsPlanned(Node& node, const v1::Collection& seen, const std::string& field, const std::string& note,
                             MonotonicTime deadline) {
  const std::unique_lock lock(node.sharding_mutex(), std::try_to_lock);
  if (!lock.owns_lock()) return Aborted("a collection is being changed");
  TERRANE_ASSIGN_OR_RETURN(const v1::Collection now, CollectionToPlace(node, seen.name()));
  if (now.id() != seen.id() || now.balancing().off() || !WhyBalancerKeepsWhole(now).empty() || !PolicyOf(node).spreads)
    return Aborted("the collection has changed meanwhile");
  TERRANE_ASSIGN_OR_RETURN(const std::string key, KeyOfSpread(field));
  if (key != now.shard_key()) return SpreadByResharding(node, now.name(), key, /*by_balancer=*/true, note, deadline);
  return CommitSpread(node, now.name(), note, /*by_balancer=*/true, deadline).status();
}

absl::StatusOr<v1::SpreadCollectionResponse> SpreadByHand(Node& node, const QueriesOfCollection& queries_of,
                                                          const v1::SpreadCollectionRequest& request,
                                                          MonotonicTime deadline) {
  constexpr std::chrono::seconds kTimeForProxiesToLearn(2);
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  TERRANE_RETURN_IF_ERROR(node.CheckLevel(kVersion02Level));
  const std::string& name = request.collection();
  TERRANE_ASSIGN_OR_RETURN(v1::Collection collection, CollectionToPlace(node, name));
  if (request.by_ranges() && !request.field().empty()) return InvalidArgument("give only one of field and by_ranges");
  const std::string field =
      request.by_ranges() || !request.field().empty() ? request.field() : workload::FieldOfSpread(collection);
  TERRANE_ASSIGN_OR_RETURN(const std::string key, KeyOfSpread(field));
  const v1::Resharding& running = collection.resharding();
  const bool reshards = key != collection.shard_key();
  // The balancer's own resharding gives way, and the same one by hand continues.
  const bool may_join = IsBeingResharded(collection) &&
                        (running.by_balancer() || (running.kind() == v1::SPREAD && running.new_key() == key));
  if (const std::string why = WhyItCannotSpread(collection);
      (reshards || !collection.spread()) && !why.empty() && !may_join)
    return FailedPrecondition(name, " cannot be spread, because ", why);
  v1::SpreadCollectionResponse response;
  std::string note = StrCat("an operator spreads ", name, " by ", document::DescribeSpread(key), ".");
  for (const std::string& cost : workload::CostsOfSpreading(collection, queries_of(name), field)) {
    StrAppend(&note, " ", cost);
    response.add_costs(cost);
  }
  response.set_reshards(reshards);
  if (reshards && !request.dry_run()) {
    const std::unique_lock lock(node.sharding_mutex());
    TERRANE_RETURN_IF_ERROR(SpreadByResharding(node, name, key, /*by_balancer=*/false, note, deadline));
    TERRANE_ASSIGN_OR_RETURN(collection, CollectionToPlace(node, name));
  } else if ((!collection.spread() || collection.balancing().has_chosen_ms()) && !request.dry_run()) {
    std::unique_lock lock(node.sharding_mutex());
    TERRANE_ASSIGN_OR_RETURN(const v1::CommandResult result,
                             CommitSpread(node, name, note, /*by_balancer=*/false, deadline));
    lock.unlock();
    node.proxies().AwaitConfirmations(result.revision(), kTimeForProxiesToLearn);
    TERRANE_ASSIGN_OR_RETURN(collection, CollectionToPlace(node, name));
  }
  response.set_waits_for_indexes(WaitsForGlobalIndexes(collection));
  *response.mutable_collection() = std::move(collection);
  return response;
}

absl::StatusOr<v1::PlanArrivalResponse> PlanArrivalNow(Node& node, Surveyor& surveyor,
                                                       const v1::PlanArrivalRequest& request, MonotonicTime deadline) {
  constexpr int64_t kMostArrivingBytes = int64_t{1} << 56;
  std::vector<balancer::Arriving> arriving;
  int64_t room = kMostArrivingBytes;
  for (const v1::PlanArrivalRequest::Arriving& one : request.collections()) {
    if (one.bytes() < 0 || one.bytes() > room) return InvalidArgument("collections: bytes must add up to 0 to 2^56");
    room -= one.bytes();
    arriving.push_back({one.name(), one.bytes(), one.sharded(), one.stays_whole()});
  }
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  TERRANE_RETURN_IF_ERROR(node.CheckLevel(kVersion03Level));
  TERRANE_ASSIGN_OR_RETURN(Survey survey, surveyor.Take(deadline));
  survey.policy.spreads = node.Setting(balancer::kSpreadSetting) == "on";  // also during a restore
  const std::vector<balancer::Shard> shards = survey.snapshot.shards;
  const balancer::ArrivalPlan plan = balancer::PlanArrival(std::move(survey.snapshot), survey.policy, arriving);
  v1::PlanArrivalResponse response;
  for (const balancer::ArrivalPlan::Place& place : plan.places) {
    v1::PlanArrivalResponse::Place& shown = *response.add_places();
    for (const balancer::ShardIndex shard : place.shards) shown.add_shards(shards[shard].name);
    if (place.shards.size() > 1)
      shown.set_reason(
          StrCat("the ", place.need == balancer::Step::Need::kCache ? "cache" : "disk", " of one shard is too small"));
  }
  for (size_t i = 0; i < shards.size(); ++i) {
    const int64_t percent = shards[i].disk_bytes < 100 ? 0 : plan.used_bytes[i] / (shards[i].disk_bytes / 100);
    if (percent > survey.policy.disk_limit_percent && plan.used_bytes[i] > shards[i].used_bytes)
      response.add_warnings(
          StrCat("without compression, the disk of ", shards[i].name, " would be ", percent, " % full"));
  }
  return response;
}

absl::StatusOr<v1::ConfigureBalancingResponse> SetBalancingOptions(Node& node,
                                                                   const v1::ConfigureBalancingRequest& request,
                                                                   MonotonicTime deadline) {
  constexpr int64_t kMostChunkMegabytes = 1'000'000;
  const int64_t bytes = request.options().chunk_bytes();
  if (bytes != 0 && (bytes < balancer::kMegabyte || bytes > kMostChunkMegabytes * balancer::kMegabyte))
    return InvalidArgument("chunk_bytes must be 0, or from 1 to ", kMostChunkMegabytes, " MB");
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  TERRANE_RETURN_IF_ERROR(node.CheckLevel(kVersion02Level));
  TERRANE_RETURN_IF_ERROR(CollectionToPlace(node, request.collection()).status());
  if (request.options().ByteSizeLong() > 0) {
    v1::MetadataCommand command;
    command.set_request_id(NewUniqueBytes());
    command.mutable_configure_balancing()->set_collection(request.collection());
    *command.mutable_configure_balancing()->mutable_options() = request.options();
    PassOnExpectedZones(node, request, command.mutable_configure_balancing());
    // So no spread that was planned before follows this command.
    const std::unique_lock lock(node.sharding_mutex());
    TERRANE_RETURN_IF_ERROR(node.Commit(std::move(command), deadline).status());
  }
  v1::ConfigureBalancingResponse response;
  TERRANE_ASSIGN_OR_RETURN(*response.mutable_collection(), CollectionToPlace(node, request.collection()));
  return response;
}

}  // namespace terrane::metadata
