// Finds collections by name and parses their shard keys.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <shared_mutex>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "cluster/routing/route_table.h"
#include "common/base/clock.h"
#include "common/base/ids.h"
#include "document/collation.h"
#include "document/index/index_key.h"
#include "document/shard_key.h"
#include "net/frames/call.h"
#include "proxy/route/route_refresher.h"

namespace terrane::proxy {

// An index for whose values writes must add entries.
struct OpenGlobalIndex {
  v1::Index definition;
  document::IndexKey key;
  Revision known_at{};  // of routes that have this definition

  CollectionId entries() const { return CollectionId(definition.global().entries()); }
};

struct OpenCollection {
  CollectionId id;
  document::ShardKeyPattern pattern;
  bool unsharded = false;
  CollectionId replaces;  // the collection that had the name under another shard key; 0: none
  std::shared_ptr<const v1::CollectionOptions> options{};  // null: none
  document::Collation collation{};
  uint32_t icu = 0;       // as in v1::RequestSettings
  bool needs_key = true;  // in new documents, and in the filters of upserts
  // The same for calls that waive the shard key. Null: the feature level does not allow that yet.
  std::shared_ptr<const OpenCollection> without_key{};

  // From CollectionRoutes::indexes, the plain ones. The proxy may hear a moment late that a build has ended.
  std::shared_ptr<const std::vector<v1::Index>> definitions{};
  std::vector<std::shared_ptr<const document::IndexKey>> ready_indexes{};
  std::vector<std::shared_ptr<const document::IndexKey>> building_indexes{};
  bool spread = false;
  std::shared_ptr<const std::vector<v1::Index>> global_definitions{};  // as in CollectionRoutes
  std::vector<std::shared_ptr<const OpenGlobalIndex>> global_indexes{};
  uint64_t name_revision = 0;  // as in v1::Collection

  bool looks_unsharded() const { return unsharded || spread; }
  bool keys_may_change() const { return !looks_unsharded() || pattern.is_spread_by_field(); }
  // Whether the name means in this map what it meant when the collection was opened, and plans for it still hold.
  bool HasItsNameIn(const routing::ChunkMap& map) const {
    const routing::CollectionRoutes* const now = map.FindCollection(id);
    return now != nullptr && now->name_revision == name_revision && !(pattern.omits_arrays() && now->may_have_arrays());
  }
  // False: this proxy cannot make the entries of all.
  bool KnowsGlobalIndexes() const {
    return global_definitions == nullptr || global_definitions->size() == global_indexes.size();
  }
  // By its hidden collection. Null: there is none.
  std::shared_ptr<const OpenGlobalIndex> GlobalIndexOf(CollectionId entries) const;

  // For a request without a sort and a hint: the order of the index that suits its filter best, as BSON. Empty: the key order.
  std::string PreferredOrder(const document::Filter& filter) const;
  bool is_view() const { return options != nullptr && options->has_view_on(); }
  // The filter of a request as BSON, with the collation of the collection unless it names one. That is pinned to
  // `icu`. Errors have BAD_FILTER.
  absl::StatusOr<std::string> FilterOf(v1::DocumentFormat format, std::string_view filter) const;
  absl::StatusOr<std::string> KeyOf(std::string_view document) const {
    return needs_key ? pattern.EncodeFromDocument(document) : pattern.EncodeWithNulls(document);
  }
};

// Thread-safe.
class Catalog {
 public:
  // Both must outlive this object.
  Catalog(const routing::RouteTable* table, RouteRefresher* refresher) : table_(table), refresher_(refresher) {}

  // Calls then(collection). If the collection is known, that happens during this call; otherwise after the metadata
  // service was asked once, or at the deadline. Errors:
  //   kInvalidArgument              `name` is not the name of a collection
  //   kNotFound NO_SUCH_COLLECTION  there is no such collection
  //   kUnavailable                  it is not known here, and the metadata service does not answer
  void Open(std::string_view name, MonotonicTime deadline,
            std::function<void(absl::StatusOr<std::shared_ptr<const OpenCollection>>)> then) {
    OpenFor(nullptr, name, deadline, std::move(then));
  }
  // The same. But if the caller waives the newest names, an unknown one is missing while the service is away.
  void OpenFor(const frames::Call* caller, std::string_view name, MonotonicTime deadline,
               std::function<void(absl::StatusOr<std::shared_ptr<const OpenCollection>>)> then);
  // Null if it is not known here.
  absl::StatusOr<std::shared_ptr<const OpenCollection>> Known(CollectionId id);

  // What a resharding has replaced by this collection; null if that cannot be read any more.
  std::shared_ptr<const OpenCollection> Frozen(const OpenCollection& collection) const;

 private:
  // Null if it is not known here.
  absl::StatusOr<std::shared_ptr<const OpenCollection>> Known(std::string_view name);
  absl::StatusOr<std::shared_ptr<const OpenCollection>> Known(const routing::ChunkMap& map,
                                                              const routing::CollectionRoutes* routes);

  const routing::RouteTable* const table_;
  RouteRefresher* const refresher_;
  std::shared_mutex mutex_;
  // By id, because ids are never used again and shard keys never change. An entry is replaced when its collection is
  // sharded or renamed, or gets other options or indexes. Entries of dropped collections stay; they are few and small.
  std::map<CollectionId, std::shared_ptr<const OpenCollection>> open_;
};

}  // namespace terrane::proxy
