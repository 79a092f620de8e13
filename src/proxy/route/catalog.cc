#include "proxy/route/catalog.h"

#include <mutex>
#include <span>
#include <string>
#include <utility>

#include "common/base/status.h"
#include "common/base/suggest.h"
#include "common/limits/collection_name.h"
#include "common/limits/feature_level.h"
#include "document/index/index_order.h"
#include "document/validate.h"
#include "proxy/route/router.h"

namespace terrane::proxy {
namespace {

absl::StatusOr<std::shared_ptr<const OpenCollection>> OpenRoutes(const routing::CollectionRoutes& routes,
                                                                 const routing::ChunkMap& map,
                                                                 bool may_waive_key = false) {
  auto collection = std::make_shared<OpenCollection>();
  collection->icu = map.request_settings().icu();
  collection->id = routes.id;
  collection->unsharded = routes.unsharded;
  collection->replaces = routes.replaces;
  collection->name_revision = routes.name_revision;
  if (!routes.shard_key.empty()) {
    auto pattern = document::ShardKeyPattern::Parse(routes.shard_key);
    if (!pattern.ok())
      return Internal("collection '", routes.name,
                      "' has a shard key that can not be read: ", MessageOf(pattern.status()));
    collection->pattern = *std::move(pattern);
  }
  collection->options = routes.options;
  if (!routes.may_have_arrays()) collection->pattern.OmitArrays();
  TERRANE_ASSIGN_OR_RETURN(collection->collation,
                           document::Collation::FromBson(routes.options ? routes.options->collation() : ""));
  collection->definitions = routes.indexes;
  for (const v1::Index& index : routes.indexes != nullptr ? *routes.indexes : std::span<const v1::Index>()) {
    // Shards report an index that cannot be parsed.
    absl::StatusOr<document::IndexKey> key = document::IndexKey::Of(index);
    if (!key.ok() || key->kind() != document::IndexKey::Kind::kPlain) continue;
    auto& list = index.state() == v1::Index::READY ? collection->ready_indexes : collection->building_indexes;
    list.push_back(std::make_shared<const document::IndexKey>(*std::move(key)));
  }
  collection->spread = routes.spread;
  collection->global_definitions = routes.global_indexes;
  for (const v1::Index& index :
       routes.global_indexes != nullptr ? *routes.global_indexes : std::span<const v1::Index>()) {
    absl::StatusOr<document::IndexKey> key = document::IndexKey::Of(index);
    // With other libraries, this proxy would make other entries. Then the writes that need them fail.
    if (!key.ok() || key->Fingerprint() != index.fingerprint()) continue;
    key->LimitEntries(index.max_entries_bytes());
    collection->global_indexes.push_back(
        std::make_shared<const OpenGlobalIndex>(OpenGlobalIndex{index, *std::move(key), map.revision()}));
  }
  if (may_waive_key) {
    auto waived = std::make_shared<OpenCollection>(*collection);
    waived->needs_key = false;
    collection->without_key = std::move(waived);
  }
  return collection;
}

}  // namespace

std::shared_ptr<const OpenGlobalIndex> OpenCollection::GlobalIndexOf(CollectionId entries) const {
  const auto found = std::ranges::find(global_indexes, entries, &OpenGlobalIndex::entries);
  return found == global_indexes.end() ? nullptr : *found;
}

std::string OpenCollection::PreferredOrder(const document::Filter& filter) const {
  document::SortOrder order = document::OrderOfBestIndex(filter, pattern, ready_indexes);
  if (order.parts().empty()) order = document::OrderOfBestIndex(filter, pattern, building_indexes);
  return order.parts().empty() ? "" : order.ToBson();
}

absl::StatusOr<std::string> OpenCollection::FilterOf(v1::DocumentFormat format, std::string_view filter) const {
  absl::StatusOr<std::string> bson = ToBson(format, filter, "filter", v1::ErrorDetail::BAD_FILTER);
  if (!bson.ok()) return bson;
  const bool may_name_one = icu != 0 && bson->find(document::kCollationOperator) != std::string::npos;
  // The parser reports damaged bytes.
  if ((collation.is_simple() && !may_name_one) || (!bson->empty() && !document::ValidateStructure(*bson).ok()))
    return bson;
  return document::Collation::PinWithin(collation.InFilter(*bson), icu);
}

void Catalog::OpenFor(const frames::Call* caller, std::string_view name, MonotonicTime deadline,
                      std::function<void(absl::StatusOr<std::shared_ptr<const OpenCollection>>)> then) {
  if (name.empty()) return then(InvalidArgument("no collection is named; expected database.collection"));
  // Refuse long names at once. The search for similar names would take long, and all other calls would wait for it.
  if (name.size() > kMaxCollectionNameBytes) {
    return then(InvalidArgument("a collection's name has at most ", kMaxCollectionNameBytes, " bytes, this one has ",
                                name.size()));
  }
  auto known = Known(name);
  if (!known.ok() || *known != nullptr) return then(std::move(known));
  // The collection may be newer than this proxy's routes, so fetch them again.
  auto look_again = [this, name = std::string(name), then = std::move(then)](const absl::Status& refreshed) {
    auto known = Known(name);
    if (!known.ok() || *known != nullptr) return then(std::move(known));
    if (!refreshed.ok()) {
      return then(Unavailable("collection '", name,
                              "' is not known here and the metadata service does not answer: ", MessageOf(refreshed)));
    }
    const auto map = table_->Get();
    then(NoSuchCollection(name, map->collection_count() <= kMostHintedCollections
                                    ? map->CollectionNames()
                                    : map->CollectionNames(name.substr(0, name.find('.')))));
  };
  if (caller != nullptr && caller->waivers().newest_names)
    return refresher_->RefreshUnlessAway(deadline, std::move(look_again));
  refresher_->Refresh(deadline, std::move(look_again));
}

absl::StatusOr<std::shared_ptr<const OpenCollection>> Catalog::Known(std::string_view name) {
  const auto map = table_->Get();
  return Known(*map, map->FindCollection(name));
}

absl::StatusOr<std::shared_ptr<const OpenCollection>> Catalog::Known(CollectionId id) {
  const auto map = table_->Get();
  return Known(*map, map->FindCollection(id));
}

absl::StatusOr<std::shared_ptr<const OpenCollection>> Catalog::Known(const routing::ChunkMap& map,
                                                                     const routing::CollectionRoutes* routes) {
  if (routes == nullptr) return nullptr;
  const bool may_waive_key = map.feature_level() >= kOptionsLevel;
  {
    std::shared_lock lock(mutex_);
    auto it = open_.find(routes->id);
    if (it != open_.end() && it->second->unsharded == routes->unsharded && it->second->options == routes->options &&
        it->second->definitions == routes->indexes && it->second->spread == routes->spread &&
        it->second->global_definitions == routes->global_indexes && it->second->icu == map.request_settings().icu() &&
        it->second->name_revision == routes->name_revision && (it->second->without_key != nullptr) == may_waive_key)
      return it->second;
  }
  TERRANE_ASSIGN_OR_RETURN(std::shared_ptr<const OpenCollection> collection, OpenRoutes(*routes, map, may_waive_key));
  std::unique_lock lock(mutex_);
  return open_.insert_or_assign(routes->id, std::move(collection)).first->second;
}

std::shared_ptr<const OpenCollection> Catalog::Frozen(const OpenCollection& collection) const {
  if (collection.replaces.value() == 0) return nullptr;
  const auto map = table_->Get();
  const routing::CollectionRoutes* routes = map->FindFrozen(collection.replaces);
  return routes == nullptr ? nullptr : OpenRoutes(*routes, *map).value_or(nullptr);
}

}  // namespace terrane::proxy
