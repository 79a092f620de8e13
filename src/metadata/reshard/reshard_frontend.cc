#include "metadata/reshard/reshard_frontend.h"

#include <algorithm>
#include <mutex>
#include <utility>

#include "common/base/random.h"
#include "common/base/status.h"
#include "metadata/catalog/collection_creation.h"
#include "metadata/catalog/collection_frontend.h"
#include "metadata/catalog/index_frontend.h"
#include "metadata/node.h"
#include "metadata/placement/zone_condition.h"
#include "metadata/reshard/reshard_layout.h"
#include "metadata/reshard/resharder.h"
#include "metadata/state/resharding.h"
#include "net/rpc/retry_id_lifetime.h"

namespace terrane::metadata {
namespace {

// Proxies hold a request for 5 s, and the commit and a failover need a part of that.
constexpr int64_t kLongestReshardPauseMs = 2000;
constexpr int64_t kLongestKeepMs = int64_t{24} * 3600 * 1000;
constexpr int kMostZonesOfAResharding = 1000;

absl::Status CheckFieldsFitKind(const v1::ReshardRequest& request) {
  if (!v1::ReshardingKind_IsValid(request.kind()))
    return InvalidArgument("kind is ", static_cast<int>(request.kind()), ", which this version does not know");
  const bool cuts = request.chunks() != 0 || !request.split_points().empty() || !request.zones().empty();
  if (request.kind() == v1::REFINE && (cuts || !request.shards().empty()))
    return InvalidArgument("a refined key keeps its chunks, so give no chunks, split_points, shards or zones");
  if (request.kind() == v1::UNSHARD && (cuts || request.shards_size() > 1))
    return InvalidArgument(
        "an unsharded collection has one chunk, so give at most one shard, and no chunks, split_points or zones");
  if (request.kind() == v1::UNSHARD && !request.shard_key().empty() && request.shard_key() != UnshardedKey())
    return InvalidArgument("an unsharded collection has no shard_key");
  if (request.kind() != v1::UNSHARD && request.shard_key().empty()) return InvalidArgument("shard_key is missing");
  const int most_shards = request.split_points().empty() ? kMaxChunks / kChunksPerShard : kMaxChunks;
  if (request.shards_size() > most_shards) return InvalidArgument("shards: at most ", most_shards);
  return absl::OkStatus();
}

absl::Status SortAndCheckZones(google::protobuf::RepeatedPtrField<v1::Zone>* zones) {
  if (zones->size() > kMostZonesOfAResharding) return InvalidArgument("zones: at most ", kMostZonesOfAResharding);
  std::sort(zones->pointer_begin(), zones->pointer_end(),
            [](const v1::Zone* a, const v1::Zone* b) { return a->range().min() < b->range().min(); });
  const v1::Zone* before = nullptr;
  for (const v1::Zone& zone : *zones) {
    const v1::KeyRange& range = zone.range();
    if (zone.name().empty()) return InvalidArgument("zones: a name is empty");
    if (!range.unbounded() && range.max() <= range.min())
      return InvalidArgument("zones: a range of ", zone.name(), " has no keys: its end must be after its beginning");
    if (before != nullptr && (before->range().unbounded() || before->range().max() > range.min()))
      return InvalidArgument("zones: ranges of ", before->name(), " and ", zone.name(), " overlap");
    before = &zone;
  }
  return absl::OkStatus();
}

absl::StatusOr<v1::Resharding> WantedResharding(const v1::ReshardRequest& request) {
  TERRANE_RETURN_IF_ERROR(CheckFieldsFitKind(request));
  TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern pattern,
                           ReadShardKey(request.kind() == v1::UNSHARD ? UnshardedKey() : request.shard_key(),
                                        /*of_spread=*/request.kind() == v1::SPREAD));
  if (request.kind() == v1::SPREAD && !pattern.is_spread() && pattern.spec() != UnshardedKey())
    return InvalidArgument("shard_key: a spread has {_id: 1} or the key of a hash");
  // With a hashed key, this checks only the numbers.
  TERRANE_RETURN_IF_ERROR(SplitPoints(request.chunks(), request.split_points(), {}, /*shards=*/1).status());
  if (request.max_pause_ms() < 0 || request.max_pause_ms() > kLongestReshardPauseMs)
    return InvalidArgument("max_pause_ms must lie between 0 and ", kLongestReshardPauseMs);
  if (request.keep_old_ms() < 0 || request.keep_old_ms() > kLongestKeepMs)
    return InvalidArgument("keep_old_ms must lie between 0 and ", kLongestKeepMs, " (a day)");
  v1::Resharding wanted;
  wanted.set_kind(request.kind());
  wanted.set_step(request.step());
  *wanted.mutable_shards() = request.shards();
  *wanted.mutable_zones() = request.zones();
  TERRANE_RETURN_IF_ERROR(SortAndCheckZones(wanted.mutable_zones()));
  wanted.set_new_key(pattern.spec());
  wanted.set_allow_missing_key(request.allow_missing_key());
  wanted.set_chunks(request.chunks());
  *wanted.mutable_split_points() = request.split_points();
  wanted.set_max_pause_ms(request.max_pause_ms() != 0 ? request.max_pause_ms() : kDefaultMaxPauseMs);
  wanted.set_keep_old_ms(request.keep_old_ms() != 0 ? request.keep_old_ms()
                                                    : std::chrono::milliseconds(rpc::kRetryIdProtects).count());
  return wanted;
}

absl::StatusOr<v1::ReshardingStatus> CommitForResharding(Node& node, const std::string& name,
                                                         const std::string& request_id, v1::MetadataCommand command,
                                                         MonotonicTime deadline) {
  command.set_request_id(request_id.empty() ? NewUniqueBytes() : request_id);
  const absl::StatusOr<v1::CommandResult> result = node.Commit(std::move(command), deadline);
  if (absl::IsNotFound(result.status())) return NoSuchCollection(node, name);
  TERRANE_RETURN_IF_ERROR(result.status());
  v1::ReshardingStatus status;
  if (result->collection().has_resharding()) *status.mutable_resharding() = result->collection().resharding();
  return status;
}

absl::Status ChangeSpread(Node& node, const std::string& name, const v1::ReshardRequest& request, bool by_balancer,
                          const std::string& note, MonotonicTime deadline) {
  v1::MetadataCommand command;
  command.set_note(note);
  v1::MetadataCommand::StartResharding& start = *command.mutable_start_resharding();
  start.set_collection(name);
  TERRANE_ASSIGN_OR_RETURN(*start.mutable_wanted(), WantedResharding(request));
  start.mutable_wanted()->set_by_balancer(by_balancer);
  return CommitForResharding(node, name, "", std::move(command), deadline).status();
}

}  // namespace

absl::StatusOr<v1::ReshardingStatus> StartResharding(Node& node, const v1::ReshardRequest& request,
                                                     MonotonicTime deadline) {
  if (request.kind() == v1::SPREAD && request.step() == 0)
    return InvalidArgument("kind: only a restore may use SPREAD; others call SpreadCollection");
  v1::MetadataCommand command;
  v1::MetadataCommand::StartResharding& start = *command.mutable_start_resharding();
  start.set_collection(request.name());
  TERRANE_ASSIGN_OR_RETURN(*start.mutable_wanted(), WantedResharding(request));
  const std::unique_lock no_index_meanwhile(node.sharding_mutex());
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  TERRANE_RETURN_IF_ERROR(
      node.Read([&](const State& state) { return CheckPlacesOfResharding(state, start.wanted()); }));
  TERRANE_RETURN_IF_ERROR(CheckIndexesAllowKey(node, request.name(), start.wanted().new_key()));
  PassOnExpectedZones(node, request, &start);
  return CommitForResharding(node, request.name(), request.request_id(), std::move(command), deadline);
}

absl::Status TakeBackSpread(Node& node, const std::string& name, const std::string& shard, const std::string& note,
                            MonotonicTime deadline) {
  v1::ReshardRequest request;
  request.set_kind(v1::UNSHARD);
  request.add_shards(shard);
  return ChangeSpread(node, name, request, /*by_balancer=*/true, note, deadline);
}

absl::Status SpreadByResharding(Node& node, const std::string& name, const std::string& key, bool by_balancer,
                                const std::string& note, MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(node.CheckLevel(kVersion03Level));
  v1::ReshardRequest request;
  request.set_kind(v1::SPREAD);
  request.set_shard_key(key);
  return ChangeSpread(node, name, request, by_balancer, note, deadline);
}

absl::StatusOr<v1::ReshardingStatus> SteerResharding(Node& node, const v1::SteerReshardingRequest& request,
                                                     MonotonicTime deadline) {
  if (request.wish() == v1::RESHARDING_WISH_UNSET || !v1::ReshardingWish_IsValid(request.wish()))
    return InvalidArgument("wish is ", static_cast<int>(request.wish()), "; expected stop, resume, cancel or finish");
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  v1::MetadataCommand command;
  command.mutable_steer_resharding()->set_collection(request.name());
  command.mutable_steer_resharding()->set_wish(request.wish());
  return CommitForResharding(node, request.name(), request.request_id(), std::move(command), deadline);
}

absl::StatusOr<v1::ReshardingStatus> ShowResharding(Node& node, const Resharder& resharder, const std::string& name,
                                                    MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  v1::ReshardingStatus status;
  bool runs = false;
  const bool exists = node.Read([&](const State& state) {
    const State::CollectionEntry* const entry = state.FindCollection(name);
    if (entry == nullptr) return false;
    if (entry->record.has_resharding()) *status.mutable_resharding() = entry->record.resharding();
    runs = IsBeingResharded(entry->record) && !status.resharding().stopped();
    return true;
  });
  if (!exists) return NoSuchCollection(node, name);
  if (runs) status.set_waiting(resharder.Waiting(status.resharding().id()));
  return status;
}

}  // namespace terrane::metadata
