#include "proxy/mongo/catalog/index_specs.h"

#include "document/collection_kind.h"
#include "document/index/index_key.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/collations.h"
#include "proxy/mongo/outages.h"
#include "proxy/mongo/sharding/key_index.h"
#include "proxy/route/router.h"

namespace terrane::mongo {

namespace {

// The routes lack hidden indexes.
absl::Status ListKnownIndexes(const Command& command, v1::ListIndexesResponse* response) {
  const auto map = command.shared.proxy.routes->Get();
  const routing::CollectionRoutes* const routes = map->FindCollection(command.collection);
  if (routes == nullptr) return proxy::NoSuchCollection(command.collection, {});
  if (routes->options != nullptr && document::HasKind(*routes->options)) *response->mutable_kind() = *routes->options;
  if (routes->indexes == nullptr) return absl::OkStatus();
  for (const v1::Index& index : *routes->indexes) {
    if (index.variant() == v1::Index::NO_VARIANT) *response->add_indexes()->mutable_index() = index;
  }
  return absl::OkStatus();
}

// Afterwards the index compares equal to one that exists. The metadata service reports its mistakes.
void ReadSearchPart(std::string_view spec, Arguments& fields, v1::Index* index) {
  Builder options;
  for (const Field& field : Fields(spec)) {
    if (!document::IsSearchOption(field.name)) continue;
    if (field.name == "default_language" || field.name == "language_override") fields.Text(field.name);
    fields.Ignore({field.name});
    if (field.value.type() != Type::kNull) index->set_search_options(options.AppendElement(field.element).Finish());
  }
  const absl::StatusOr<document::IndexKey> key = document::IndexKey::Of(*index);
  if (key.ok() && !index->name().empty()) key->Normalize(index);
}

}  // namespace

bool IsIdIndex(const v1::Index& index) {
  v1::Index usual = IdIndex(index.collation());
  usual.set_unique(index.unique());
  return SameKey(SpecOf(index), SpecOf(usual));
}

bool SameKey(std::string_view a, std::string_view b) {
  return document::Equal(ValueView(Type::kDocument, a), ValueView(Type::kDocument, b));
}

absl::StatusOr<v1::Index> ReadSpec(std::string_view spec, bool ignore_unknown_options) {
  Arguments fields("createIndexes.indexes", spec);
  fields.Require("key");
  Builder key;
  for (const Field& part : Fields(fields.Document("key"))) {
    const std::string_view type = part.value.type() == Type::kString ? part.value.AsString() : "";
    if (document::IsKindOfIndex(type)) {
      key.AppendElement(part.element);
      continue;
    }
    const int sign = part.value.IsNumber() ? document::Compare(part.value, Value::Int32(0)) : 0;
    if (sign == 0)
      return Error(Code::kCannotCreateIndex, "index field '", part.name,
                   "' must be 1, -1, \"hashed\", \"text\", \"2d\" or \"2dsphere\"");
    key.Append(part.name, sign > 0 ? 1 : -1);
  }
  v1::Index index;
  index.set_key(key.Finish());
  index.set_name(std::string(fields.Text("name")));
  index.set_unique(fields.Flag("unique"));
  index.set_sparse(fields.Flag("sparse"));
  index.set_hidden(fields.Flag("hidden"));
  index.set_filter(std::string(fields.Document("partialFilterExpression")));
  if (const auto seconds = fields.Count("expireAfterSeconds")) index.set_expire_after_seconds(*seconds);
  if (const auto seconds = FindDirect(spec, "expireAfterSeconds"); seconds && seconds->type() == Type::kNull)
    fields.Fail(Error(Code::kCannotCreateIndex, "expireAfterSeconds must be a number, not null"));
  if (const auto given = fields.Any("background"); given && given->type() == Type::kBool)
    index.set_background(given->AsBool());
  fields.Ignore({"v", "ns", "dropDups", "storageEngine"});
  index.set_prepare_unique(fields.Flag("prepareUnique"));
  const bool is_clustered = fields.Flag("clustered");
  if (fields.IsSet("wildcardProjection"))
    index.set_wildcard_projection(std::string(fields.Document("wildcardProjection")));
  if (const auto collation = ReadCollation(fields).named)
    index.set_collation(std::string(collation->Spec().view().AsDocument()));
  ReadSearchPart(spec, fields, &index);
  TERRANE_RETURN_IF_ERROR(ignore_unknown_options ? fields.status() : fields.Finish());
  if (index.key() == IdIndex().key()) {
    if (is_clustered || (!index.has_expire_after_seconds() && !index.unique())) return IdIndex(index.collation());
    if (index.has_expire_after_seconds() || index.name() == IdIndex().name())
      return Error(Code::kCannotCreateIndex,
                   "the options unique and expireAfterSeconds are not valid for an _id index");
    if (index.name().empty()) index.set_name("_id_1");
  }
  if (is_clustered) return Error(Code::kInvalidIndexSpecificationOption, "a clustered index has the key {_id: 1}");
  if (index.name() == "*") return Error(Code::kCannotCreateIndex, "the index name '*' is not valid");
  return index;
}

Task FetchIndexes(Command& command, std::vector<v1::Index>* indexes, v1::CollectionOptions* kind) {
  v1::ListIndexesRequest request;
  v1::ListIndexesResponse response;
  request.set_collection(command.collection);
  bool from_routes = false;
  TERRANE_CO_RETURN_IF_ERROR(co_await CheckRoutesAreEnough(command, &from_routes));
  Task listed = from_routes ? Ended(ListKnownIndexes(command, &response)) : CallAdmin(command, request, &response);
  TERRANE_CO_RETURN_IF_ERROR(co_await std::move(listed));
  TERRANE_CO_RETURN_IF_ERROR(RefuseView(command));
  indexes->assign(1, IdIndex());
  for (const v1::IndexInfo& info : response.indexes()) {
    if (IsIdIndex(info.index())) {
      indexes->front().set_id(info.index().id());
      indexes->front().set_collation(info.index().collation());
    } else if (!document::IsTimeIndex(response.kind(), info.index().name())) {
      indexes->push_back(info.index());
    }
  }
  if (kind != nullptr) *kind = response.kind();
  co_return absl::OkStatus();
}

std::optional<v1::Index> ListedKeyIndex(const Command& command, const std::vector<v1::Index>& stored) {
  const auto map = command.shared.proxy.routes->Get();
  const routing::CollectionRoutes* const routes = map->FindCollection(command.collection);
  if (routes == nullptr || routes->looks_unsharded() || !command.FollowsMongoDb()) return std::nullopt;
  return UnstoredKeyIndex(routes->shard_key, stored, *KnownOptions(command));
}

Task FetchListedIndexes(Command& command, std::vector<v1::Index>* indexes, v1::CollectionOptions* kind) {
  TERRANE_CO_RETURN_IF_ERROR(co_await FetchIndexes(command, indexes, kind));
  const bool is_known = command.shared.proxy.routes->Get()->FindCollection(command.collection) != nullptr;
  if (!is_known) TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  if (const std::optional<v1::Index> on_key = ListedKeyIndex(command, *indexes))
    indexes->insert(indexes->begin() + 1, *on_key);
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
