#include "metadata/catalog/index_frontend.h"

#include <algorithm>

#include "cluster/routing/library_versions.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "document/collection_kind.h"
#include "document/extended_json.h"
#include "document/index/index_key.h"
#include "document/shard_key.h"
#include "document/utf8.h"
#include "metadata/catalog/collection_frontend.h"
#include "metadata/catalog/global_index_loop.h"
#include "metadata/catalog/index_backend.h"
#include "metadata/node.h"
#include "metadata/shard_reports.h"
#include "metadata/state/global_indexes.h"
#include "metadata/state/index_variants.h"
#include "net/rpc/status.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kDropPatience(3);
constexpr std::chrono::milliseconds kShortBuild(10);
// The default name that a driver makes of 32 fields with 1,000 bytes each still fits.
constexpr size_t kMaxIndexName = size_t{32} << 10;
// Of a name that the server chooses. With another length, a repeated request would no longer find its index.
constexpr size_t kMaxChosenIndexName = 120;
constexpr int kMaxIndexes = 64;  // of a collection; each costs every write a little

std::optional<v1::Collection> Find(Node& node, const std::string& name) {
  return node.Read([&](const State& state) {
    const auto* entry = state.FindCollection(name);
    return entry == nullptr ? std::nullopt : std::optional(entry->record);
  });
}

// A replica with other libraries would stop at this index. Any shard may get a chunk of the collection. Replicas that do
// not answer in time check for themselves later.
absl::Status CheckLibrariesOfReplicas(Node& node, rpc::ChannelPool* pool, const v1::Index& index,
                                      MonotonicTime deadline) {
  constexpr std::chrono::milliseconds kPatience(3000);
  if (index.fingerprint() == 0) return absl::OkStatus();
  v1::DescribeRequest question;
  question.set_brief(true);
  *question.mutable_planned_index() = index;
  for (const auto& [name, shard] : node.Read([](const State& state) { return state.shards(); })) {
    const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(deadline - node.clock()->Now());
    for (const ReplicaAnswer& answer : AskReplicas(pool, shard, std::min(kPatience, left / 4), question)) {
      if (!answer.report || !answer.report->refuses_index()) continue;
      return FailedPrecondition("index ", index.name(), " cannot be created: replica ", answer.replica.replica_id(),
                                " of shard ", name, " at ", answer.replica.endpoint(),
                                " has other libraries for it than metadata node ", node.options().replica.value(),
                                ". Give all processes the same versions of ICU and Snowball, or start the upgraded "
                                "ones with --old-libraries");
    }
  }
  return absl::OkStatus();
}

// The index of a small collection is ready within moments. Waiting for it here saves the caller a pause and another call.
void AwaitShortBuilds(Node& node, const IndexBackend& backend, const std::string& name, MonotonicTime deadline) {
  const std::optional<v1::Collection> collection = Find(node, name);
  if (!collection) return;
  const CollectionId id(collection->id());
  const IndexProgress progress = backend.Progress(id).value_or(IndexProgress());
  if (progress.added < progress.documents || !progress.waiting.empty()) return;
  node.machine().WaitUntil(
      std::min<MonotonicTime>(deadline, node.clock()->Now() + kShortBuild), [id](const State& state) {
        const auto* entry = state.FindCollection(id);
        return entry == nullptr ||
               std::ranges::count(entry->record.indexes(), v1::Index::BUILDING, &v1::Index::state) == 0;
      });
}

}  // namespace

absl::StatusOr<std::string> ReadObject(const std::string& text, std::string_view what) {
  if (!text.starts_with('{') || text.ends_with('\0')) return text;
  auto bson = document::DocumentFromJson(text, document::JsonMode::kQuery);
  return bson.ok() ? bson : Annotate(bson.status(), what);
}

document::Libraries LibrariesOfCluster(const Node& node) {
  if (document::UsualLibraries() == document::Libraries::kOwn) return document::Libraries::kOwn;
  const v1::LibraryVersions used = node.Read([](const State& state) { return state.libraries(); });
  return routing::AreSameLibraries(used, routing::OwnLibraryVersions()) ? document::Libraries::kOwn
                                                                        : document::Libraries::kOld;
}

absl::StatusOr<v1::Index> CompleteIndex(v1::Index index, document::Libraries libraries) {
  TERRANE_ASSIGN_OR_RETURN(*index.mutable_key(), ReadObject(index.key(), "key"));
  TERRANE_ASSIGN_OR_RETURN(*index.mutable_filter(), ReadObject(index.filter(), "filter"));
  if (!index.filter().empty() && index.sparse()) return InvalidArgument("an index has a filter or is sparse, not both");
  TERRANE_ASSIGN_OR_RETURN(*index.mutable_collation(), ReadObject(index.collation(), "collation"));
  TERRANE_ASSIGN_OR_RETURN(*index.mutable_wildcard_projection(),
                           ReadObject(index.wildcard_projection(), "wildcard_projection"));
  TERRANE_ASSIGN_OR_RETURN(*index.mutable_search_options(), ReadObject(index.search_options(), "search_options"));
  TERRANE_ASSIGN_OR_RETURN(const document::IndexKey key, document::IndexKey::Of(index, libraries));
  index.set_collation(key.collation().ToBson());
  index.set_fingerprint(key.Fingerprint());
  key.Normalize(&index);
  if (index.unique() && index.prepare_unique())
    return InvalidArgument("an index is unique or is prepared for that, not both");
  if ((index.unique() || index.prepare_unique()) && key.kind() != document::IndexKey::Kind::kPlain &&
      key.derived_parts() == 0)
    return InvalidArgument("a hashed or wildcard index cannot be unique");
  if (index.has_expire_after_seconds()) {
    if (key.parts().size() != 1 || key.kind() == document::IndexKey::Kind::kWildcard)
      return InvalidArgument("an index that expires documents has one field, and is no wildcard or text index");
    if (index.expire_after_seconds() < 0) return InvalidArgument("expire_after_seconds must not be negative");
    if (index.expire_after_seconds() > INT32_MAX) {
      return InvalidArgument("expire_after_seconds must not be above ", INT32_MAX, " (68 years)");
    }
  }
  if (index.name().empty()) index.set_name(std::string(document::Utf8Prefix(key.DefaultName(), kMaxChosenIndexName)));
  if (index.name().size() > kMaxIndexName) {
    return InvalidArgument("the name of an index has at most ", kMaxIndexName, " bytes");
  }
  const bool printable = std::ranges::all_of(index.name(), [](unsigned char c) { return c >= ' ' && c != 0x7f; });
  if (!printable) return InvalidArgument("the name of an index must not contain control characters");
  index.clear_id();
  index.clear_state();
  index.clear_problem();
  index.clear_global();
  index.clear_variant();
  index.set_format(key.format());
  return index;
}

absl::Status CheckUnique(const Node& node, const v1::Collection& collection, const v1::Index& index) {
  if ((!index.unique() && !index.prepare_unique()) || collection.unsharded() ||
      ContainsShardKey(index, collection.shard_key()) || node.CheckLevel(kVersion02Level).ok())
    return absl::OkStatus();
  return InvalidArgument("a unique index of a sharded collection must contain the shard key, ",
                         document::ToRelaxedJson(collection.shard_key()),
                         ", and have the collation simple, until `terrane upgrade finish`");
}

absl::Status CheckIndexesAllowKey(Node& node, const std::string& name, const std::string& shard_key) {
  v1::Collection sharded = Find(node, name).value_or(v1::Collection());
  if (sharded.options().has_capped_bytes())
    return absl::OkStatus();  // the command says why it cannot be sharded at all

  sharded.clear_unsharded();
  sharded.set_shard_key(shard_key);
  for (const v1::Index& index : sharded.indexes()) {
    if (index.name() == "_id_" && !index.collation().empty()) continue;  // it will no longer be unique
    if (index.state() == v1::Index::FAILED || CheckUnique(node, sharded, index).ok()) continue;
    return FailedPrecondition(name, " has the unique index ", index.name(), ", which does not contain the shard key",
                              index.collation().empty() ? ". " : " with the collation simple. ",
                              "Run `terrane upgrade finish`, or drop it first");
  }
  return absl::OkStatus();
}

absl::StatusOr<v1::CreateIndexResponse> CreateIndex(Node& node, rpc::ChannelPool* pool,
                                                    const v1::CreateIndexRequest& request, MonotonicTime deadline) {
  const document::Libraries libraries = LibrariesOfCluster(node);
  TERRANE_ASSIGN_OR_RETURN(v1::Index index, CompleteIndex(request.index(), libraries));
  std::shared_lock not_sharded_meanwhile(node.sharding_mutex());
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  const std::optional<v1::Collection> collection = Find(node, request.collection());
  if (!collection) return NoSuchCollection(node, request.collection());
  if (request.index().collation().empty() && !collection->options().collation().empty()) {
    index.set_collation(collection->options().collation());
    TERRANE_ASSIGN_OR_RETURN(index, CompleteIndex(index, libraries));
  }
  TERRANE_RETURN_IF_ERROR(CheckUnique(node, *collection, index));
  const bool known =
      std::ranges::any_of(collection->indexes(), [&](const v1::Index& one) { return one.name() == index.name(); });
  // Terrane creates `_id_` and `_time_` by itself.
  const auto counts = [&](const v1::Index& one) {
    return one.name() != "_id_" && !document::IsTimeIndex(collection->options(), one.name()) && !IsVariant(one);
  };
  if (counts(index) && index.name() == collection->options().clustered_index())
    return rpc::WithReason(absl::AlreadyExistsError(StrCat("the clustered index has the name ", index.name())),
                           v1::ErrorDetail::INDEX_CONFLICT);
  if (!known && counts(index) && std::ranges::count_if(collection->indexes(), counts) >= kMaxIndexes) {
    return FailedPrecondition(request.collection(), " has ", kMaxIndexes, " indexes, which is the limit");
  }
  if (!index.has_max_entries_bytes()) index.set_max_entries_bytes(document::kMaxEntriesBytes);
  if (node.Read([](const State& state) { return state.feature_level(); }) < kVersion02Level) {
    index.clear_max_entries_bytes();
    index.clear_background();
  }
  if (!known) TERRANE_RETURN_IF_ERROR(CheckLibrariesOfReplicas(node, pool, index, deadline));
  v1::MetadataCommand command;
  command.set_request_id(request.request_id().empty() ? NewUniqueBytes() : request.request_id());
  command.mutable_create_index()->set_collection(request.collection());
  command.mutable_create_index()->set_step(request.step());
  index.clear_uncommitted();
  *command.mutable_create_index()->mutable_index() = index;
  TERRANE_ASSIGN_OR_RETURN(const v1::CommandResult result, node.Commit(std::move(command), deadline));
  v1::CreateIndexResponse response;
  *response.mutable_index() = result.index();
  return response;
}

absl::Status DropIndex(Node& node, const IndexBackend& backend, const v1::DropIndexRequest& request,
                       MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  if (!Find(node, request.collection())) return NoSuchCollection(node, request.collection());
  v1::MetadataCommand command;
  command.set_request_id(request.request_id().empty() ? NewUniqueBytes() : request.request_id());
  command.mutable_drop_index()->set_collection(request.collection());
  command.mutable_drop_index()->set_name(request.name());
  TERRANE_ASSIGN_OR_RETURN(const v1::CommandResult result, node.Commit(std::move(command), deadline));
  const auto await_shards = [&backend, &collection = result.collection()](MonotonicTime until) {
    return backend.AwaitShards(CollectionId(collection.id()), collection.schema_revision(), until);
  };
  // Until a shard has dropped such an index, it refuses writes or deletes documents. Others it may drop when it is back.
  const v1::Index& dropped = result.index();
  if (dropped.state() == v1::Index::FAILED ||
      (!dropped.unique() && !dropped.prepare_unique() && !dropped.has_expire_after_seconds())) {
    await_shards(std::min<MonotonicTime>(deadline, node.clock()->Now() + kDropPatience));
    return absl::OkStatus();
  }
  if (AwaitShardsFor(node, request.request_id(), deadline, await_shards)) return absl::OkStatus();
  return Unavailable("not all shards know yet that index ", request.name(),
                     " is dropped. The drop is complete when they ", "answer again (terrane status names the shard)");
}

absl::StatusOr<v1::ListIndexesResponse> ListIndexes(Node& node, const IndexBackend& backend,
                                                    const v1::ListIndexesRequest& request, MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  AwaitShortBuilds(node, backend, request.collection(), deadline);
  const std::optional<v1::Collection> collection = Find(node, request.collection());
  if (!collection) return NoSuchCollection(node, request.collection());
  const std::optional<IndexProgress> progress = backend.Progress(CollectionId(collection->id()));
  v1::ListIndexesResponse response;
  if (const v1::CollectionOptions& options = collection->options(); document::HasKind(options)) {
    *response.mutable_kind() = document::KindOf(options);
    if (options.has_expire_after_seconds())
      response.mutable_kind()->set_expire_after_seconds(options.expire_after_seconds());
  }
  for (const v1::Index& index : collection->indexes()) {
    if (IsVariant(index)) continue;
    v1::IndexInfo* info = response.add_indexes();
    *info->mutable_index() = index;
    info->mutable_index()->set_uncommitted(
        node.Read([&](const State& state) { return state.steps().IsUncommitted(collection->id(), index.id()); }));
    if ((index.state() != v1::Index::BUILDING && !LacksEntries(index)) || !progress) continue;
    info->set_documents(progress->documents);
    info->set_documents_added(progress->added);
    info->set_left_ms(progress->left_ms);
    info->set_waiting(progress->waiting);
    if (!LacksEntries(index)) continue;
    const EntryPasses::Progress filling = ProgressOfFilling(node, *collection, index);
    info->set_documents_added(std::min(progress->added, filling.seen));
    info->clear_left_ms();
    if (!filling.problem.empty()) info->set_waiting(filling.problem);
  }
  return response;
}

}  // namespace terrane::metadata
