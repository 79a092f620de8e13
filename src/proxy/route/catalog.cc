#include "proxy/route/catalog.h"

#include <mutex>
#include <string>
#include <utility>

#include "common/status.h"
#include "proxy/route/router.h"

namespace terrane::proxy {
namespace {

// The limit of Collections.Create (metadata/catalog/collection_frontend.cc).
constexpr size_t kMaxNameBytes = 120;

absl::StatusOr<std::shared_ptr<const OpenCollection>> OpenRoutes(const routing::CollectionRoutes& routes) {
  auto collection = std::make_shared<OpenCollection>();
  collection->id = routes.id;
  collection->unsharded = routes.unsharded;
  collection->replaces = routes.replaces;
  if (!routes.shard_key.empty()) {
    auto pattern = document::ShardKeyPattern::Parse(routes.shard_key);
    if (!pattern.ok())
      return Internal("collection '", routes.name,
                      "' has a shard key that can not be read: ", MessageOf(pattern.status()));
    collection->pattern = *std::move(pattern);
  }
  return collection;
}

}  // namespace

void Catalog::Open(std::string_view name, MonotonicTime deadline,
                   std::function<void(absl::StatusOr<std::shared_ptr<const OpenCollection>>)> then) {
  if (name.empty()) return then(InvalidArgument("no collection is named; expected database.collection"));
  // Refuse long names at once. The search for similar names would take long, and all other calls would wait for it.
  if (name.size() > kMaxNameBytes) {
    return then(
        InvalidArgument("a collection's name has at most ", kMaxNameBytes, " bytes, this one has ", name.size()));
  }
  auto known = Known(name);
  if (!known.ok() || *known != nullptr) return then(std::move(known));
  // The collection may be newer than this proxy's routes, so fetch them again.
  refresher_->Refresh(deadline, [this, name = std::string(name),
                                 then = std::move(then)](const absl::Status& refreshed) {
    auto known = Known(name);
    if (!known.ok() || *known != nullptr) return then(std::move(known));
    if (!refreshed.ok()) {
      return then(Unavailable("collection '", name,
                              "' is not known here and the metadata service does not answer: ", MessageOf(refreshed)));
    }
    then(NoSuchCollection(name, table_->Get()->CollectionNames()));
  });
}

absl::StatusOr<std::shared_ptr<const OpenCollection>> Catalog::Known(std::string_view name) {
  const auto map = table_->Get();
  const routing::CollectionRoutes* routes = map->FindCollection(name);
  if (routes == nullptr) return nullptr;
  {
    std::shared_lock lock(mutex_);
    auto it = open_.find(routes->id);
    if (it != open_.end() && it->second->unsharded == routes->unsharded) return it->second;
  }
  TERRANE_ASSIGN_OR_RETURN(std::shared_ptr<const OpenCollection> collection, OpenRoutes(*routes));
  std::unique_lock lock(mutex_);
  return open_.insert_or_assign(routes->id, std::move(collection)).first->second;
}

std::shared_ptr<const OpenCollection> Catalog::Frozen(const OpenCollection& collection) const {
  if (collection.replaces.value() == 0) return nullptr;
  const auto map = table_->Get();
  const routing::CollectionRoutes* routes = map->FindFrozen(collection.replaces);
  return routes == nullptr ? nullptr : OpenRoutes(*routes).value_or(nullptr);
}

}  // namespace terrane::proxy
