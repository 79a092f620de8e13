// What a proxy knows at one revision of the metadata service: collections, their routes, and shards.
//
// Immutable; versions share what has not changed. Pure, thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/routing/chunk_routes.h"
#include "common/base/ids.h"
#include "common/base/shared_table.h"
#include "common/limits/compatibility.h"
#include "terrane/v1/metadata.pb.h"

namespace terrane::routing {

struct CollectionRoutes {
  CollectionId id;
  std::string name;
  std::string shard_key;  // BSON
  bool unsharded = false;
  uint64_t epoch = 0;
  CollectionId replaces;        // the collection that gave way to this one, which has another shard key
  bool keeps_replaced = false;  // the shards still have that one, as it was at the switch
  std::shared_ptr<const v1::CollectionOptions> options;   // null: none
  std::shared_ptr<const std::vector<v1::Index>> indexes;  // that queries may use, now or soon; null: none
  ChunkRoutes chunks;
  bool spread = false;
  // Those for which writes must add entries, also hidden ones. Null: none.
  std::shared_ptr<const std::vector<v1::Index>> global_indexes{};
  int64_t unlisted_until_ms = 0;  // this field and the next: as in v1::Collection
  uint64_t name_revision = 0;

  bool looks_unsharded() const { return unsharded || spread; }
  // In the field by which it is spread.
  bool may_have_arrays() const {
    return options != nullptr && options->spread_arrays() != terrane::v1::CollectionOptions::NO_ARRAYS;
  }
};

struct ShardEndpoints {
  std::vector<std::string> replicas;
  std::string leader;                // as last heard; may be empty
  std::vector<std::string> regions;  // like `replicas`; an empty one is unknown
};

class ChunkMap {
 public:
  // An empty map, revision 0.
  ChunkMap() = default;

  Revision revision() const { return revision_; }
  // Of the cluster. 0: it is below kOptionsLevel, or not known yet.
  uint32_t feature_level() const { return feature_level_; }
  Compatibility compatibility() const { return compatibility_; }
  const v1::RequestSettings& request_settings() const { return request_settings_; }

  // Null if there is no such collection. Valid as long as the map.
  const CollectionRoutes* FindCollection(std::string_view name) const;
  const CollectionRoutes* FindCollection(CollectionId id) const;
  // Whether another collection has taken the place and the name of this one.
  bool IsReplaced(CollectionId id) const;
  // A replaced collection that can still be read; null: there is none.
  const CollectionRoutes* FindFrozen(CollectionId id) const;
  // Null if no route for the key is known. Also finds the routes of frozen collections.
  const ChunkRoute* Find(CollectionId id, std::string_view key) const;
  const ShardEndpoints* FindShard(std::string_view name) const;

  // Both are sorted.
  std::vector<std::string> CollectionNames() const;
  std::vector<std::string> CollectionNames(std::string_view database) const;
  size_t collection_count() const { return collection_count_; }
  // At least those of this map's collections that `other` lacks, or has with other contents.
  std::set<CollectionId> DifferingFrom(const ChunkMap& other) const;
  using Shards = std::map<std::string, ShardEndpoints, std::less<>>;
  // Versions with the same shards return the same object.
  const Shards& shards() const { return *shards_; }
  size_t chunk_count() const;

  // Returns the next version, or null if the event contains nothing new. Only the leaders of shards are new in an event
  // of a known revision, because they belong to no revision. A snapshot replaces everything, except routes with a
  // greater token, which were learned from a shard's answer.
  std::shared_ptr<const ChunkMap> With(const v1::WatchEvent& event) const;
  // Returns the next version, with a route that a shard has sent. Returns null if that is nothing new: the collection
  // is unknown, or the known routes have the same or a greater token. The revision does not change.
  std::shared_ptr<const ChunkMap> WithLearned(const v1::Route& route) const;

 private:
  // For an event that is not newer than this map.
  std::shared_ptr<const ChunkMap> WithLeaders(const v1::WatchEvent& event) const;
  void KeepFrozen(const ChunkMap& before);
  void Put(CollectionRoutes collection, bool has_name);
  void Remove(CollectionId id);

  // The collections of a database are in one bucket, so a change copies only a few names of other databases.
  using Bucket = StrongId<struct BucketTag, uint32_t>;
  using Names = std::map<std::string, CollectionId, std::less<>>;
  static Bucket BucketOf(std::string_view collection);

  Revision revision_;
  uint32_t feature_level_ = 0;
  Compatibility compatibility_ = Compatibility::kVersion01;
  v1::RequestSettings request_settings_;
  SharedTable<CollectionId, CollectionRoutes> collections_;
  size_t collection_count_ = 0;
  std::set<CollectionId> replacing_;  // those whose `replaces` is set
  std::map<CollectionId, std::shared_ptr<const CollectionRoutes>> frozen_;
  SharedTable<Bucket, Names> names_;
  std::shared_ptr<const Shards> shards_ = std::make_shared<Shards>();
};

}  // namespace terrane::routing
