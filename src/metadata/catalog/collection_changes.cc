#include "metadata/catalog/collection_changes.h"

#include <algorithm>

#include "cluster/health/fullest_disk.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "common/limits/collection_name.h"
#include "metadata/catalog/collection_backend.h"
#include "metadata/catalog/collection_creation.h"
#include "metadata/catalog/collection_frontend.h"
#include "metadata/catalog/drop_fence.h"
#include "metadata/catalog/index_backend.h"
#include "metadata/catalog/index_frontend.h"
#include "metadata/catalog/write_gate_frontend.h"
#include "metadata/node.h"
#include "metadata/placement/zone_condition.h"
#include "metadata/shard_reports.h"
#include "net/rpc/status.h"

namespace terrane::metadata {
namespace {

std::string IdOr(const std::string& request_id) {
  return request_id.empty() ? NewUniqueBytes() : request_id;
}

// Returns the shard with the most free space.
std::string Roomiest(const Node& node, const std::vector<std::string>& shards) {
  const auto free = [&](const std::string& shard) {
    const auto report = node.registry().Find(shard);
    return report ? health::FullestDisk(report->statistics).free_bytes : 0;
  };
  return *std::ranges::max_element(shards, {}, free);
}

// `shards` take chunks.
absl::Status FollowLayout(const v1::CreateUnshardedRequest& request, const std::vector<std::string>& shards,
                          v1::MetadataCommand::CreateUnsharded* command) {
  v1::Layout layout = request.layout();
  if (request.writer() == 0 && request.step() == 0) return InvalidArgument("layout needs a writer or a step");
  if (layout.shards_size() != layout.split_points_size() + 1 || layout.shards_size() > kMaxChunks)
    return InvalidArgument("layout needs one more shard than split_points, and at most ", kMaxChunks);
  size_t turn = 0;
  for (std::string& shard : *layout.mutable_shards()) {
    if (!std::ranges::contains(shards, shard)) shard = shards[turn++ % shards.size()];
  }
  command->set_shard(layout.shards(0));
  if (layout.shards_size() == 1) return absl::OkStatus();
  if (command->options().has_view_on() || command->options().has_capped_bytes())
    return InvalidArgument("layout: a view or a capped collection cannot be spread");
  *command->mutable_layout() = std::move(layout);
  return absl::OkStatus();
}

absl::Status NotEmpty(const std::string& name, const v1::ChunkDigest& digest) {
  const std::string what =
      digest.documents().count() > 0
          ? StrCat(name, " has ", digest.documents().count(),
                   digest.documents().count() == 1 ? " document" : " documents", ", so it")
          : StrCat(name, " had documents within the last half hour, which could be written again. It");
  return rpc::WithReason(
      FailedPrecondition(what, " can only be sharded by {\"_id\": 1}. For another key, use terrane collection reshard"),
      v1::ErrorDetail::NOT_EMPTY);
}

// Finds out early what the shard checks again when it removes the chunk.
absl::Status CheckEmpty(Node& node, const std::string& name, MonotonicTime deadline) {
  TERRANE_ASSIGN_OR_RETURN(const v1::ChunkDigest digest, DigestOfUnsharded(node, name, deadline));
  const bool empty = digest.documents().count() == 0 && digest.retries().count() == 0;
  return empty ? absl::OkStatus() : NotEmpty(name, digest);
}

// A rename is done when no shard serves the old name, or the collection that has had the new one.
absl::Status AwaitNameFence(Node& node, const IndexBackend& indexes, const v1::RenameCollectionRequest& request,
                            const v1::Collection& renamed, MonotonicTime deadline) {
  const CollectionId id(renamed.id());
  // The same command has dropped it.
  const std::optional<CollectionId> replaced = node.Read([&renamed](const State& state) -> std::optional<CollectionId> {
    for (const State::CollectionEntry* const other : state.UnsettledCollections()) {
      if (other->record.id() != renamed.id() && other->record.name_revision() == renamed.name_revision())
        return CollectionId(other->record.id());
    }
    return std::nullopt;
  });
  const auto await_shards = [&](MonotonicTime until) {
    return indexes.AwaitShards(id, renamed.schema_revision(), until) &&
           (!replaced || AwaitDropFence(node, *replaced, until));
  };
  if (AwaitShardsFor(node, request.request_id(), deadline, await_shards)) return absl::OkStatus();
  const std::string why = indexes.Progress(id).value_or(IndexProgress()).waiting;
  return Unavailable("not all shards know yet that ", request.name(), " is renamed to ", request.to(),
                     ". The rename is complete when they answer again", why.empty() ? "" : ": ", why);
}

// Below feature level 21, shards do not know of renames, so a proxy that has not heard of one uses the wrong collection. The
// rename is committed, so it does not wait long for proxies, or for the shards of a replaced collection.
void AwaitProxiesOfRename(Node& node, const std::string& to, uint64_t revision, MonotonicTime deadline) {
  const MonotonicTime until = std::min<MonotonicTime>(deadline, node.clock()->Now() + std::chrono::seconds(3));
  node.proxies().AwaitConfirmations(revision, until - node.clock()->Now());
  node.machine().WaitUntil(until, [&](const State& state) {
    return std::ranges::none_of(state.UnsettledCollections(), [&](const State::CollectionEntry* entry) {
      return entry->record.state() == v1::Collection::DROPPING && entry->record.name() == to;
    });
  });
}

}  // namespace

absl::StatusOr<v1::CreateCollectionResponse> CreateUnsharded(Node& node, CollectionBackend& backend,
                                                             const v1::CreateUnshardedRequest& request,
                                                             MonotonicTime deadline,
                                                             v1::MetadataCommand::CreateUnsharded with_options) {
  TERRANE_RETURN_IF_ERROR(CheckCollectionName(request.name()));
  TERRANE_RETURN_IF_ERROR(CheckGateNumber(request.writer(), "writer"));
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  AwaitEarlierCall(node, backend, request.name(), deadline);
  TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> shards, ShardsForChunks(node, deadline));
  v1::MetadataCommand command;
  command.set_request_id(IdOr(request.request_id()));
  *command.mutable_create_unsharded() = std::move(with_options);
  command.mutable_create_unsharded()->set_name(request.name());
  command.mutable_create_unsharded()->set_writer(request.writer());
  command.mutable_create_unsharded()->set_step(request.step());
  command.mutable_create_unsharded()->set_unlisted_until_ms(request.unlisted_until_ms());
  command.mutable_create_unsharded()->set_shard(Roomiest(node, shards));
  if (request.has_layout()) TERRANE_RETURN_IF_ERROR(FollowLayout(request, shards, command.mutable_create_unsharded()));
  TERRANE_ASSIGN_OR_RETURN(const v1::CommandResult result, node.Commit(std::move(command), deadline));
  return AwaitCreation(node, backend, result.collection(),
                       "All unsharded collections of a database are on one shard, so start its replicas", deadline);
}

absl::StatusOr<v1::ChunkDigest> DigestOfUnsharded(Node& node, const std::string& name, MonotonicTime deadline) {
  const auto chunk = node.Read([&](const State& state) -> std::optional<v1::Chunk> {
    const auto* entry = state.FindCollection(name);
    if (entry == nullptr || !entry->record.unsharded()) return std::nullopt;
    return entry->chunks.begin()->second;
  });
  if (!chunk) return v1::ChunkDigest();
  const ShardReports reports = DescribeCollections(node, {chunk->collection_id()}, deadline);
  const auto report = reports.find(chunk->shard());
  if (report == reports.end() || !report->second.ok()) {
    return Unavailable("shard ", chunk->shard(), ", which has ", name, ", does not answer");
  }
  return SumOf(PartsOf(*report->second, chunk->copy_id(), chunk->range()));
}

absl::StatusOr<v1::RenameCollectionResponse> RenameCollection(Node& node, const IndexBackend& indexes,
                                                              const v1::RenameCollectionRequest& request,
                                                              MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(CheckCollectionName(request.to()));
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  v1::MetadataCommand command;
  command.set_request_id(IdOr(request.request_id()));
  TERRANE_RETURN_IF_ERROR(CheckNotClosed(node, request.name(), request.writer(), command.request_id()));
  if (request.replace())
    TERRANE_RETURN_IF_ERROR(CheckNotClosed(node, request.to(), request.writer(), command.request_id()));
  auto* rename = command.mutable_rename_collection();
  rename->set_name(request.name());
  rename->set_to(request.to());
  rename->set_replace(request.replace());
  rename->set_writer(request.writer());
  rename->set_step(request.step());
  ExchangeTimes(node, {request.name(), request.to()}, deadline);
  auto result = node.Commit(std::move(command), deadline);
  if (absl::IsNotFound(result.status())) return NoSuchCollection(node, request.name());
  TERRANE_RETURN_IF_ERROR(result.status());
  ExchangeTimes(node, {request.to()}, deadline);
  if (result->collection().name_revision() != 0) {
    TERRANE_RETURN_IF_ERROR(AwaitNameFence(node, indexes, request, result->collection(), deadline));
  } else if (request.name() != request.to()) {
    AwaitProxiesOfRename(node, request.to(), result->revision(), deadline);
  }
  v1::RenameCollectionResponse response;
  *response.mutable_collection() = result->collection();
  return response;
}

absl::StatusOr<v1::CreateCollectionResponse> ShardCollection(Node& node, CollectionBackend& backend,
                                                             const v1::ShardCollectionRequest& request,
                                                             MonotonicTime deadline) {
  std::string key = UnshardedKey();
  TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern pattern,
                           ReadShardKey(request.shard_key().empty() ? key : request.shard_key()));
  const bool by_id = !pattern.hashed() && pattern.paths().size() == 1 && pattern.paths()[0] == "_id";
  if (!by_id) key = pattern.spec();
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  v1::MetadataCommand command;
  command.set_request_id(IdOr(request.request_id()));
  auto* shard = command.mutable_shard_collection();
  shard->set_name(request.name());
  shard->set_shard_key(key);
  PassOnExpectedZones(node, request, shard);
  const bool in_place = by_id && request.split_points().empty() && request.chunks() <= 1;
  if (!in_place) {
    TERRANE_RETURN_IF_ERROR(CheckEmpty(node, request.name(), deadline));
    TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> shards, ShardsForChunks(node, deadline));
    shard->mutable_shards()->Add(shards.begin(), shards.end());
    TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> points,
                             SplitPoints(request.chunks(), request.split_points(), pattern, shards.size()));
    shard->mutable_split_points()->Add(points.begin(), points.end());
  }
  std::unique_lock no_index_meanwhile(node.sharding_mutex());
  if (by_id) TERRANE_RETURN_IF_ERROR(CheckIndexesAllowKey(node, request.name(), key));
  auto result = node.Commit(std::move(command), deadline);
  no_index_meanwhile.unlock();
  if (absl::IsNotFound(result.status())) return NoSuchCollection(node, request.name());
  TERRANE_RETURN_IF_ERROR(result.status());
  auto made = AwaitCreation(node, backend, result->collection(), "", deadline);
  // The shard has refused to remove the old chunk, so the new collection was dropped.
  if (absl::IsAborted(made.status()))
    return Aborted(request.name(), " was written to or dropped meanwhile, so it was not sharded");
  return made;
}

}  // namespace terrane::metadata
