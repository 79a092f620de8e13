#include "metadata/catalog/collection_frontend.h"

#include <algorithm>

#include "common/base/random.h"
#include "common/base/status.h"
#include "common/base/suggest.h"
#include "common/limits/collection_name.h"
#include "metadata/catalog/collection_creation.h"
#include "metadata/catalog/drop_fence.h"
#include "metadata/catalog/write_gate_frontend.h"
#include "metadata/node.h"
#include "metadata/shard_reports.h"
#include "net/rpc/status.h"

namespace terrane::metadata {

absl::Status NoSuchCollection(Node& node, const std::string& name) {
  std::vector<std::string> names;
  bool is_uncommitted = false;
  node.Read([&](const State& state) {
    const State::CollectionEntry* const own = state.FindCollection(name);
    is_uncommitted = own != nullptr && !state.steps().CreatorsOf(own->record.id()).empty();
    if (own != nullptr) return;
    // A user may lack the right to know the names in other databases.
    const bool among_all = state.users().empty() && state.collections().size() <= kMostHintedCollections;
    if (!among_all && DatabaseOf(name).empty()) return;
    for (const State::CollectionEntry* entry : state.CollectionsIn(among_all ? "" : DatabaseOf(name)))
      names.push_back(entry->record.name());
  });
  const std::string hint = is_uncommitted ? " yet; an open transaction creates it" : DidYouMean(name, names);
  return rpc::WithReason(NotFound("no collection ", name, hint), v1::ErrorDetail::NO_SUCH_COLLECTION);
}

absl::StatusOr<v1::CreateCollectionResponse> CreateCollection(Node& node, CollectionBackend& backend,
                                                              const v1::CreateCollectionRequest& request,
                                                              MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(CheckCollectionName(request.name()));
  TERRANE_RETURN_IF_ERROR(CheckGateNumber(request.writer(), "writer"));
  document::ShardKeyPattern pattern;
  if (!request.shard_key().empty()) {
    TERRANE_ASSIGN_OR_RETURN(pattern, ReadShardKey(request.shard_key()));
  }
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  AwaitEarlierCall(node, backend, request.name(), deadline);
  v1::MetadataCommand command;
  command.set_request_id(request.request_id().empty() ? NewUniqueBytes() : request.request_id());
  auto* create = command.mutable_create_collection();
  create->set_name(request.name());
  create->set_writer(request.writer());
  create->set_shard_key(pattern.spec());
  TERRANE_ASSIGN_OR_RETURN(std::vector<std::string> shards, ShardsForChunks(node, deadline));
  create->mutable_shards()->Add(shards.begin(), shards.end());
  TERRANE_ASSIGN_OR_RETURN(std::vector<std::string> points,
                           SplitPoints(request.chunks(), request.split_points(), pattern, shards.size()));
  for (std::string& point : points) create->add_split_points(std::move(point));
  TERRANE_ASSIGN_OR_RETURN(v1::CommandResult result, node.Commit(std::move(command), deadline));
  return AwaitCreation(node, backend, result.collection(), "Try again: its chunks will go to other shards", deadline);
}

absl::Status DropCollection(Node& node, const v1::DropCollectionRequest& request, MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  v1::MetadataCommand command;
  command.set_request_id(request.request_id().empty() ? NewUniqueBytes() : request.request_id());
  TERRANE_RETURN_IF_ERROR(CheckNotClosed(node, request.name(), request.writer(), command.request_id()));
  for (const std::string& follower : request.followers()) {
    if (DatabaseOf(follower) != DatabaseOf(request.name()))
      return InvalidArgument("followers: ", follower, " is in another database");
    TERRANE_RETURN_IF_ERROR(CheckNotClosed(node, follower, request.writer(), command.request_id()));
  }
  command.mutable_drop_collection()->set_name(request.name());
  command.mutable_drop_collection()->set_ends_database(request.ends_database());
  command.mutable_drop_collection()->set_writer(request.writer());
  ExchangeTimes(node, {request.name()}, deadline);
  auto result = node.Commit(std::move(command), deadline);
  if (absl::IsNotFound(result.status())) return NoSuchCollection(node, request.name());
  TERRANE_RETURN_IF_ERROR(result.status());
  const CollectionId id(result->collection().id());
  // No proxy has ever seen the collection, or the feature level is below 21. A shard that is away drops it later.
  if (result->collection().name_revision() == 0) {
    node.machine().WaitUntil(std::min<MonotonicTime>(deadline, node.clock()->Now() + std::chrono::seconds(5)),
                             [id](const State& state) { return state.FindCollection(id) == nullptr; });
    return absl::OkStatus();
  }
  const auto await_shards = [&node, id](MonotonicTime until) { return AwaitDropFence(node, id, until); };
  if (AwaitShardsFor(node, request.request_id(), deadline, await_shards)) return absl::OkStatus();
  return Unavailable("not all shards know yet that ", request.name(), " is dropped. The drop is complete when they ",
                     "answer again (terrane status names the shard)");
}

bool AwaitShardsFor(Node& node, const std::string& request_id, MonotonicTime deadline,
                    const std::function<bool(MonotonicTime)>& await) {
  constexpr std::chrono::seconds kTurn(2);
  while (!await(std::min<MonotonicTime>(deadline, node.clock()->Now() + kTurn))) {
    if (!request_id.empty() || node.clock()->Now() >= deadline || !node.CheckLeader().ok()) return false;
  }
  return true;
}

}  // namespace terrane::metadata
