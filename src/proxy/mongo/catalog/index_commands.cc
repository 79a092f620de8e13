// createIndexes, listIndexes and dropIndexes. MongoDB has no failed indexes, so drivers do not see them.
#include <algorithm>

#include "common/limits/feature_level.h"
#include "document/collection_kind.h"
#include "document/extended_json.h"
#include "document/index/index_key.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/collection_kinds.h"
#include "proxy/mongo/catalog/id_index.h"
#include "proxy/mongo/catalog/index_specs.h"
#include "proxy/mongo/catalog/sizes.h"
#include "proxy/mongo/catalog/uncommitted.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/read/reading.h"
#include "proxy/mongo/rehearsal/checks.h"
#include "proxy/mongo/server/system_collections.h"
#include "proxy/mongo/sharding/key_index.h"
#include "proxy/write/failed_index.h"

namespace terrane::mongo {
namespace {

using Indexes = std::vector<v1::Index>;

bool HasFailed(const v1::Index& index) {
  return index.state() == v1::Index::FAILED;
}

const v1::Index* IndexNamed(const Indexes& indexes, std::string_view name) {
  const auto found =
      std::find_if(indexes.begin(), indexes.end(), [&](const v1::Index& index) { return index.name() == name; });
  return found == indexes.end() ? nullptr : &*found;
}

// MongoDB counts no index on `_id` where the documents are in its order, or have none.
int32_t CountOfIndexes(const Command& command, const Indexes& indexes, const v1::CollectionOptions& options) {
  return static_cast<int32_t>(indexes.size()) + (ListedKeyIndex(command, indexes) ? 1 : 0) -
         (document::HasKind(options) ? 1 : 0);
}

// Unlike SpecOf, which tells whether two indexes are the same, it has the option without an effect.
std::string ListedSpecOf(const v1::Index& index) {
  const std::string spec = SpecOf(index);
  Builder listed;
  for (const Field& field : Fields(spec)) listed.AppendElement(field.element);
  if (index.has_background()) listed.Append("background", index.background());
  return listed.Finish();
}

// Tools repeat the index that a clustered collection lists. It cannot be added to another one.
absl::Status CheckClustered(const Command& command, const std::vector<std::string_view>& specs) {
  const auto is_clustered = [](std::string_view spec) { return Arguments("index", spec).Flag("clustered"); };
  if (std::ranges::none_of(specs, is_clustered) || KnownOptions(command)->has_clustered_index())
    return absl::OkStatus();
  return Error(Code::kInvalidOptions, "only the command create makes a clustered index");
}

Task DropNamed(Command& command, const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    v1::DropIndexRequest request;
    v1::DropIndexResponse response;
    request.set_collection(command.collection);
    request.set_name(name);
    const absl::Status status = co_await CallAdmin(command, request, &response);
    if (!status.ok() && !absl::IsNotFound(status)) co_return status;
  }
  co_return absl::OkStatus();
}

// Failed indexes would be in the way of new attempts.
std::vector<std::string> FailedAttempts(const Indexes& present, const Indexes& wanted) {
  std::vector<std::string> names;
  for (const v1::Index& old : present) {
    const auto collides = [&](const v1::Index& index) {
      return index.name() == old.name() || SameKey(index.key(), old.key());
    };
    if (HasFailed(old) && std::any_of(wanted.begin(), wanted.end(), collides)) names.push_back(old.name());
  }
  return names;
}

// Gives each wanted index its name, and lists those that are new.
Task Register(Command& command, const Indexes& present, Indexes& wanted, std::vector<std::string>* added) {
  for (v1::Index& index : wanted) {
    const v1::Index* const namesake = IndexNamed(present, index.name());
    v1::CreateIndexRequest request;
    *request.mutable_index() = index;
    if (!command.FollowsMongoDb()) request.mutable_index()->clear_background();
    // The index on `_id` has the collation of the collection.
    const std::string& usual = present.front().collation();
    index.set_collation(
        index.collation().empty()
            ? usual
            : document::Collation::FromBson(index.collation()).value_or(document::Collation()).ToBson());
    if (IsIdIndex(index) && index.collation() != usual)
      co_return Error(Code::kBadValue, "the index on _id must have the collation of its collection");
    // An older metadata service would ignore it.
    if (!index.collation().empty() && command.shared.proxy.routes->Get()->feature_level() < kOptionsLevel)
      co_return Error(Code::kNotImplemented, "an index with a collation needs `terrane upgrade finish`");
    if (index.prepare_unique()) TERRANE_CO_RETURN_IF_ERROR(NeedsVersion02(command, "prepareUnique"));
    if (index.collation() == usual) request.mutable_index()->clear_collation();
    // Drivers differ in the types of numbers in a filter.
    const bool exists = namesake != nullptr && SameKey(SpecOf(*namesake), SpecOf(index));
    if (exists && !namesake->uncommitted()) continue;
    if (exists) {
      // The metadata service must hear that this command wants it too. Otherwise an abort would drop it.
      *request.mutable_index() = *namesake;
      if (namesake->collation().empty() && !usual.empty())
        request.mutable_index()->set_collation(R"({"locale": "simple"})");
    } else if (namesake != nullptr) {
      const bool same_entries = SameKey(namesake->key(), index.key()) && namesake->unique() == index.unique() &&
                                namesake->sparse() == index.sparse() && namesake->filter() == index.filter() &&
                                namesake->collation() == index.collation();
      co_return Error(
          same_entries ? Code::kIndexOptionsConflict : Code::kIndexKeySpecsConflict,
          "An existing index has the same name as the requested index, but a different key or different options: ",
          document::ToRelaxedJson(SpecOf(*namesake)));
    }
    v1::CreateIndexResponse response;
    request.set_collection(command.collection);
    uint64_t step = 0;
    TERRANE_CO_RETURN_IF_ERROR(co_await JoinStep(command, &step));
    request.set_step(step);
    const absl::Status status = co_await CallAdmin(command, request, &response);
    if (!status.ok()) co_return absl::IsInvalidArgument(status) ? WithCode(status, Code::kCannotCreateIndex) : status;
    index = response.index();
    if (IndexNamed(present, index.name()) == nullptr) added->push_back(index.name());
  }
  co_return absl::OkStatus();
}

absl::Status WhyFailed(const v1::Index& index) {
  if (absl::Status error = proxy::ErrorOfFailedIndex(index); absl::IsAlreadyExists(error)) return error;
  return Error(Code::kCannotCreateIndex, "Index build failed: ", index.name(), ": ", index.problem());
}

// Returns whether all wanted indexes are ready.
absl::StatusOr<bool> AreBuilt(const Indexes& present, const Indexes& wanted) {
  bool all = true;
  for (const v1::Index& index : wanted) {
    const v1::Index* const now = IndexNamed(present, index.name());
    if (now == nullptr)
      return Error(Code::kIndexBuildAborted, "index ", index.name(), " was dropped while it was built");
    if (HasFailed(*now)) return WhyFailed(*now);
    all = all && now->state() == v1::Index::READY && !IsBecomingGlobal(*now);
  }
  return all;
}

Task AwaitBuilds(Command& command, const Indexes& wanted) {
  while (true) {
    Indexes present;
    const absl::Status fetched = co_await FetchIndexes(command, &present);
    if (!fetched.ok() && !IsMissingCollection(fetched)) co_return fetched;
    const absl::StatusOr<bool> built = AreBuilt(present, wanted);
    if (!built.ok() || *built) co_return built.status();
    TERRANE_CO_RETURN_IF_ERROR(co_await command.PauseBeforeAskingAgain());
  }
}

// Creates the collection if it is missing, and lists its indexes.
Task OpenForIndexes(Command& command, Indexes* present, bool* is_new) {
  // Most applications declare their indexes first. Then the creation answers all other questions.
  if (command.shared.proxy.routes->Get()->FindCollection(command.collection) == nullptr) {
    const absl::Status created = co_await CreateUnsharded(command);
    if (created.ok()) present->assign(1, IdIndex());

    *is_new = created.ok();
    if (created.ok() || absl::IsDeadlineExceeded(created) || absl::IsUnavailable(created)) co_return created;
  }
  std::shared_ptr<const proxy::OpenCollection> collection;
  TERRANE_CO_RETURN_IF_ERROR(co_await Open(command, IfMissing::kCreate, &collection));
  const absl::Status fetched = co_await FetchIndexes(command, present);
  if (!IsMissingCollection(fetched)) co_return fetched;
  // This proxy has not heard yet that the collection was dropped or renamed.
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  TERRANE_CO_RETURN_IF_ERROR(co_await Open(command, IfMissing::kCreate, &collection));
  co_return co_await FetchIndexes(command, present);
}

// A new index holds for the writes of other clients at once. So a transaction may create it only where that is hard to
// notice.
Task CheckInTransaction(Command& command, const Indexes& present, const Indexes& wanted) {
  const auto exists = [&](const v1::Index& index) { return IndexNamed(present, index.name()) != nullptr; };
  if (std::ranges::all_of(wanted, exists)) co_return absl::OkStatus();
  CollectionSizes sizes;
  TERRANE_CO_RETURN_IF_ERROR(co_await MeasureCollection(command, &sizes));
  if (sizes.total.documents == 0) co_return absl::OkStatus();
  co_return Error(Code::kOperationNotSupportedInTransaction, "a transaction cannot create an index of ",
                  command.collection, ", because it has documents");
}

// Builds all indexes or none.
Task BuildIndexes(Command& command, Indexes& present, const Indexes& asked, Builder* reply) {
  Indexes wanted = asked;
  const std::vector<std::string> failed = FailedAttempts(present, wanted);
  TERRANE_CO_RETURN_IF_ERROR(co_await DropNamed(command, failed));
  std::erase_if(present, HasFailed);
  std::vector<std::string> added;
  absl::Status status = co_await Register(command, present, wanted, &added);
  if (status.ok()) status = co_await AwaitBuilds(command, wanted);
  if (!status.ok()) {
    // After a drop, the names may belong to the indexes of another client.
    const bool dropped = IsMissingCollection(status) || CodeOf(status) == Code::kIndexBuildAborted;
    if (!IsRetryable(CodeOf(status)) && !dropped) TERRANE_CO_RETURN_IF_ERROR(co_await DropNamed(command, added));
    co_return status;
  }
  reply->Append("numIndexesBefore", CountOfIndexes(command, present, *KnownOptions(command)));
  for (const v1::Index& index : wanted) {
    if (IndexNamed(present, index.name()) == nullptr) present.push_back(index);
  }
  reply->Append("numIndexesAfter", CountOfIndexes(command, present, *KnownOptions(command)));
  if (added.empty()) reply->Append("note", "all indexes already exist");
  co_return status;
}

// It is an index of its own only where equal ids can lie on different shards.
Task CheckUniqueId(Command& command, const v1::Index& index) {
  if (!index.unique() || index.key() != IdIndex().key()) co_return absl::OkStatus();
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  const auto map = command.shared.proxy.routes->Get();
  if (const routing::CollectionRoutes* const routes = map->FindCollection(command.collection)) {
    if (routes->indexes != nullptr && IndexNamed(*routes->indexes, index.name()) != nullptr) co_return absl::OkStatus();
    const bool has_collation = routes->options != nullptr && !routes->options->collation().empty();
    for (const Field& field : Fields(routes->shard_key)) {
      if ((field.name != "_id" || has_collation) && !routes->looks_unsharded()) co_return absl::OkStatus();
    }
  }
  co_return Error(Code::kCannotCreateIndex,
                  "the option unique is not valid for an _id index, unless the shard key has other fields");
}

// For a drop of all indexes. In MongoDB, a unique shard key outlasts that.
void SpareUniqueKey(const Command& command, const Indexes& present, std::vector<std::string>* names) {
  const auto map = command.shared.proxy.routes->Get();
  const routing::CollectionRoutes* const routes = map->FindCollection(command.collection);
  if (routes == nullptr || routes->looks_unsharded() || !command.FollowsMongoDb()) return;
  for (const v1::Index& index : present) {
    if (MakesKeyUnique(index, routes->shard_key)) std::erase(*names, index.name());
  }
}

// `chosen` is a name, a key, "*" or an array of names.
absl::Status ChooseIndexes(const Indexes& present, ValueView chosen, std::vector<std::string>* names) {
  if (chosen.type() == Type::kArray) {
    for (const Field& one : Fields(chosen.AsDocument()))
      TERRANE_RETURN_IF_ERROR(ChooseIndexes(present, one.value, names));
    return absl::OkStatus();
  }
  const bool by_name = chosen.type() == Type::kString;
  if (!by_name && chosen.type() != Type::kDocument)
    return Error(Code::kTypeMismatch, "field 'dropIndexes.index' must be a name, a key or an array of names");
  const bool all = by_name && chosen.AsString() == "*";
  int found = 0;
  for (size_t i = all ? 1 : 0; i < present.size(); ++i) {
    if (!all && !(by_name ? present[i].name() == chosen.AsString() : SameKey(present[i].key(), chosen.AsDocument())))
      continue;
    if (i == 0) return Error(Code::kInvalidOptions, "cannot drop _id index");
    if (std::find(names->begin(), names->end(), present[i].name()) == names->end()) names->push_back(present[i].name());
    ++found;
  }
  if (all || found == 1) return absl::OkStatus();
  if (found > 1) return Error(Code::kAmbiguousIndexKeyPattern, found, " indexes have this key; name one of them");
  return by_name ? Error(Code::kIndexNotFound, "index not found with name [", chosen.AsString(), "]")
                 : Error(Code::kIndexNotFound, "can't find index with key: ", document::ToRelaxedJson(chosen));
}

// Returns them as they were given.
absl::StatusOr<std::vector<std::string_view>> ReadWantedIndexes(Command& command, Indexes* wanted) {
  command.ReadCollection();
  std::vector<std::string_view> specs = command.Statements("indexes");
  const bool lenient = command.arguments.Flag("ignoreUnknownIndexOptions");
  command.arguments.Ignore({"commitQuorum"});
  TERRANE_RETURN_IF_ERROR(command.arguments.Finish());
  for (const std::string_view spec : specs) {
    TERRANE_ASSIGN_OR_RETURN(wanted->emplace_back(), ReadSpec(spec, lenient));
  }
  return specs;
}

}  // namespace

Task CreateIndexes(Command& command) {
  Indexes wanted;
  TERRANE_CO_ASSIGN_OR_RETURN(const auto specs, ReadWantedIndexes(command, &wanted));
  for (const v1::Index& index : wanted) TERRANE_CO_RETURN_IF_ERROR(co_await CheckUniqueId(command, index));
  // Another client may drop the collection, and begin to create it again, before the indexes are registered.
  // The first attempt may also meet routes that still have a dropped collection.
  constexpr int kAttempts = 4;
  for (int attempt = 1;; ++attempt) {
    if (attempt > 1) TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
    Indexes present;
    bool is_new = false;
    absl::Status status = co_await OpenForIndexes(command, &present, &is_new);
    if (status.ok()) status = CheckClustered(command, specs);
    if (status.ok() && command.transaction != nullptr) status = co_await CheckInTransaction(command, present, wanted);
    if (status.ok() && std::ranges::any_of(wanted, IsIdIndex)) status = co_await FitIdIndex(command);
    if (status.ok()) status = co_await BuildIndexes(command, present, wanted, &command.reply);
    if (status.ok()) status = co_await NoteCreation(command, is_new);
    if (status.ok()) command.reply.Append("createdCollectionAutomatically", is_new);
    if (attempt == kAttempts || (!IsMissingCollection(status) && !absl::IsFailedPrecondition(status))) co_return status;
  }
}

absl::Status CheckCreateIndexes(Command& command, CheckDepth*) {
  Indexes wanted;
  TERRANE_ASSIGN_OR_RETURN(const auto specs, ReadWantedIndexes(command, &wanted));
  for (const v1::Index& index : wanted)
    TERRANE_RETURN_IF_ERROR(WithCode(document::IndexKey::Of(index).status(), Code::kCannotCreateIndex));
  return CheckClustered(command, specs);
}

Task BuildIndex(Command& command, const v1::Index& index) {
  Indexes present;
  TERRANE_CO_RETURN_IF_ERROR(co_await FetchIndexes(command, &present));
  const Indexes wanted(1, index);
  Builder counts;
  co_return co_await BuildIndexes(command, present, wanted, &counts);
}

Task ListIndexes(Command& command) {
  command.ReadCollection();
  const CursorOptions options = ReadCursorOptions(command, INT64_MAX);
  command.arguments.Refuse({"includeBuildUUIDs", "includeIndexBuildInfo"});
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  Indexes present;
  v1::CollectionOptions kind;
  absl::Status status = co_await FetchListedIndexes(command, &present, &kind);
  if (IsMissingCollection(status) && IsListedSystemCollection(command)) {
    present.assign(1, IdIndex());
    status = absl::OkStatus();
  }
  bool is_hidden = false;
  if (status.ok()) TERRANE_CO_RETURN_IF_ERROR(co_await IsUncommitted(command, command.collection, &is_hidden));
  if (IsMissingCollection(status) || is_hidden)
    co_return Error(Code::kNamespaceNotFound, "ns does not exist: ", command.collection);
  TERRANE_CO_RETURN_IF_ERROR(status);
  Documents specs;
  for (const v1::Index& index : present) {
    // mongorestore refuses a dump with two indexes on `_id`.
    if (&index != &present.front() && index.has_global() && index.key() == IdIndex().key()) continue;
    std::string spec = &index == &present.front() ? SpecOfIdIndex(index, kind) : ListedSpecOf(index);
    if (!HasFailed(index) && !spec.empty()) specs.push_back(std::move(spec));
  }
  co_return co_await AnswerWithDocuments(command, specs, options);
}

Task DropIndexes(Command& command) {
  command.ReadCollection();
  command.arguments.Require("index");
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  Indexes present;
  v1::CollectionOptions kind;
  const absl::Status status = co_await FetchIndexes(command, &present, &kind);
  if (IsMissingCollection(status)) co_return Error(Code::kNamespaceNotFound, "ns not found ", command.collection);
  TERRANE_CO_RETURN_IF_ERROR(status);
  std::vector<std::string> names;
  const ValueView chosen = *command.arguments.Any("index");
  const absl::Status found = ChooseIndexes(present, chosen, &names);
  if (const std::optional<v1::Index> on_key = ListedKeyIndex(command, present); on_key && !found.ok()) {
    present.push_back(*on_key);
    TERRANE_CO_RETURN_IF_ERROR(ChooseIndexes(present, chosen, &names));
    co_return Error(Code::kCannotDropShardKeyIndex, "cannot drop ", on_key->name(),
                    ", the index of the shard key; it takes no space");
  }
  TERRANE_CO_RETURN_IF_ERROR(found);
  if (chosen.type() == Type::kString && chosen.AsString() == "*") SpareUniqueKey(command, present, &names);
  command.reply.Append("nIndexesWas", CountOfIndexes(command, present, kind));
  co_return co_await DropNamed(command, names);
}

}  // namespace terrane::mongo
