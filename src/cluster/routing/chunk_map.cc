#include "cluster/routing/chunk_map.h"

#include <algorithm>
#include <utility>

#include "cluster/routing/range_proto.h"

namespace terrane::routing {
namespace {

ChunkRoute FromChunk(const v1::Chunk& chunk) {
  return {FromProto(chunk.range()), CopyId(chunk.copy_id()), Token(chunk.token()), chunk.shard()};
}

ShardEndpoints FromShard(const v1::Shard& shard) {
  ShardEndpoints endpoints;
  for (const auto& replica : shard.replicas()) {
    endpoints.replicas.push_back(replica.endpoint());
    const auto region = shard.regions().find(replica.replica_id());
    endpoints.regions.push_back(region == shard.regions().end() ? "" : region->second);
  }
  endpoints.leader = shard.leader_endpoint();
  return endpoints;
}

bool IsVisibleIndex(const v1::Index& index) {
  return !index.hidden() && index.state() != v1::Index::FAILED;
}

bool IsAnnouncedIndex(const v1::Index& index) {
  return index.global().stage() >= v1::GlobalIndex::ANNOUNCED;
}

std::shared_ptr<const std::vector<v1::Index>> IndexesWhere(const v1::Collection& collection,
                                                           bool (*holds)(const v1::Index&)) {
  std::vector<v1::Index> some;
  std::ranges::copy_if(collection.indexes(), std::back_inserter(some), holds);
  return some.empty() ? nullptr : std::make_shared<const std::vector<v1::Index>>(std::move(some));
}

// The routes of `old` that have a greater token than `fresh` anywhere in their range.
std::vector<ChunkRoute> Ahead(const ChunkRoutes& old, const ChunkRoutes& fresh) {
  std::vector<ChunkRoute> ahead;
  old.ForEach([&](const ChunkRoute& route) {
    for (const ChunkRoute* known : fresh.Overlapping(route.range)) {
      if (known->token < route.token) {
        ahead.push_back(route);
        break;
      }
    }
  });
  return ahead;
}

}  // namespace

ChunkMap::Bucket ChunkMap::BucketOf(std::string_view collection) {
  constexpr size_t kBuckets = 4096;
  return Bucket(
      static_cast<uint32_t>(std::hash<std::string_view>()(collection.substr(0, collection.find('.'))) % kBuckets));
}

const CollectionRoutes* ChunkMap::FindCollection(std::string_view name) const {
  const Names* const names = names_.Find(BucketOf(name));
  if (names == nullptr) return nullptr;
  const auto it = names->find(name);
  return it == names->end() ? nullptr : FindCollection(it->second);
}

const CollectionRoutes* ChunkMap::FindCollection(CollectionId id) const {
  return collections_.Find(id);
}

bool ChunkMap::IsReplaced(CollectionId id) const {
  return std::ranges::any_of(replacing_, [&](CollectionId other) { return FindCollection(other)->replaces == id; });
}

void ChunkMap::Remove(CollectionId id) {
  const CollectionRoutes* const known = FindCollection(id);
  if (known == nullptr) return;
  if (FindCollection(known->name) == known) {
    names_[BucketOf(known->name)].erase(known->name);
  }
  replacing_.erase(id);
  collections_.Erase(id);
  --collection_count_;
}

void ChunkMap::Put(CollectionRoutes collection, bool has_name) {
  const CollectionId id = collection.id;
  Remove(id);  // it may have got another name
  if (has_name) names_[BucketOf(collection.name)][collection.name] = id;
  if (collection.replaces.value() != 0) replacing_.insert(id);
  collections_[id] = std::move(collection);
  ++collection_count_;
}

std::set<CollectionId> ChunkMap::DifferingFrom(const ChunkMap& other) const {
  std::set<CollectionId> ids;
  collections_.AddUnshared(other.collections_, &ids);
  return ids;
}

const CollectionRoutes* ChunkMap::FindFrozen(CollectionId id) const {
  auto it = frozen_.find(id);
  return it == frozen_.end() ? nullptr : it->second.get();
}

void ChunkMap::KeepFrozen(const ChunkMap& before) {
  frozen_.clear();
  for (const CollectionId id : replacing_) {
    if (!FindCollection(id)->keeps_replaced) continue;
    const CollectionId replaced = FindCollection(id)->replaces;
    for (const CollectionRoutes* known :
         {FindCollection(replaced), before.FindCollection(replaced), before.FindFrozen(replaced)}) {
      if (known != nullptr && !frozen_.contains(replaced))
        frozen_[replaced] = std::make_shared<CollectionRoutes>(*known);
    }
  }
  for (const auto& [id, collection] : frozen_) Remove(id);
}

const ChunkRoute* ChunkMap::Find(CollectionId id, std::string_view key) const {
  const CollectionRoutes* collection = FindCollection(id);
  if (collection == nullptr) collection = FindFrozen(id);
  return collection == nullptr ? nullptr : collection->chunks.Find(key);
}

const ShardEndpoints* ChunkMap::FindShard(std::string_view name) const {
  auto it = shards_->find(name);
  return it == shards_->end() ? nullptr : &it->second;
}

std::vector<std::string> ChunkMap::CollectionNames() const {
  std::vector<std::string> names;
  names.reserve(collection_count_);
  for (const auto& [bucket, its] : names_) {
    for (const auto& [name, id] : its) names.push_back(name);
  }
  std::ranges::sort(names);
  return names;
}

std::vector<std::string> ChunkMap::CollectionNames(std::string_view database) const {
  std::vector<std::string> names;
  const std::string prefix = std::string(database) + ".";
  const Names* const known = names_.Find(BucketOf(prefix));
  if (known == nullptr) return names;
  for (auto name = known->lower_bound(prefix); name != known->end() && name->first.starts_with(prefix); ++name)
    names.push_back(name->first);
  return names;
}

size_t ChunkMap::chunk_count() const {
  size_t count = 0;
  for (const auto& [id, collection] : collections_) count += collection.chunks.size();
  return count;
}

std::shared_ptr<const ChunkMap> ChunkMap::With(const v1::WatchEvent& event) const {
  if (event.revision() <= revision_.value()) return WithLeaders(event);
  auto next = std::make_shared<ChunkMap>();
  if (!event.snapshot()) *next = *this;
  next->revision_ = Revision(event.revision());
  next->feature_level_ = std::max(feature_level_, event.feature_level());
  if (event.has_request_settings()) next->request_settings_ = event.request_settings();
  if (!event.compatibility().empty()) next->compatibility_ = CompatibilityFrom(event.compatibility());

  std::map<CollectionId, std::vector<ChunkRoute>> updates;
  for (const v1::Chunk& chunk : event.chunks())
    updates[CollectionId(chunk.collection_id())].push_back(FromChunk(chunk));

  for (uint32_t id : event.dropped_collections()) next->Remove(CollectionId(id));
  for (const v1::Collection& message : event.collections()) {
    const CollectionId id(message.id());
    // A snapshot has a collection that is being dropped only if a resharding has frozen it.
    const bool is_frozen = event.snapshot() && message.state() == v1::Collection::DROPPING &&
                           std::ranges::any_of(event.collections(), [&](const v1::Collection& other) {
                             return other.replaces() == id.value();
                           });
    if (message.state() != v1::Collection::READY && !is_frozen) {
      next->Remove(id);
      continue;
    }
    CollectionRoutes collection;
    if (const CollectionRoutes* known = next->FindCollection(id)) collection = *known;
    collection.id = id;
    collection.name = message.name();
    collection.shard_key = message.shard_key();
    collection.unsharded = message.unsharded();
    collection.epoch = message.epoch();
    if (message.has_options()) collection.options = std::make_shared<v1::CollectionOptions>(message.options());
    collection.indexes = IndexesWhere(message, IsVisibleIndex);
    collection.global_indexes = IndexesWhere(message, IsAnnouncedIndex);
    collection.spread = message.spread();
    collection.unlisted_until_ms = message.unlisted_until_ms();
    collection.name_revision = message.name_revision();
    collection.replaces = CollectionId(message.replaces());
    collection.keeps_replaced = message.resharding().stage() == v1::Resharding::SWITCHED ||
                                message.resharding().stage() == v1::Resharding::KEEPING_OLD;
    next->Put(std::move(collection), !is_frozen && message.entries_of() == 0);
  }
  for (auto& [id, chunks] : updates) {
    if (next->FindCollection(id) == nullptr) continue;  // the collection is not ready, or is being dropped
    ChunkRoutes& routes = next->collections_[id].chunks;
    routes = routes.With(chunks);
    if (const CollectionRoutes* before = event.snapshot() ? FindCollection(id) : nullptr) {
      const std::vector<ChunkRoute> ahead = Ahead(before->chunks, routes);
      if (!ahead.empty()) routes = routes.With(ahead);
    }
  }
  next->KeepFrozen(*this);
  if (event.shards().empty() && event.removed_shards().empty()) return next;
  auto shards = std::make_shared<Shards>(*next->shards_);
  for (const v1::Shard& shard : event.shards()) (*shards)[shard.name()] = FromShard(shard);
  for (const std::string& name : event.removed_shards()) shards->erase(name);
  next->shards_ = std::move(shards);
  return next;
}

std::shared_ptr<const ChunkMap> ChunkMap::WithLeaders(const v1::WatchEvent& event) const {
  std::shared_ptr<Shards> shards;
  for (const v1::Shard& shard : event.shards()) {
    const ShardEndpoints* known = FindShard(shard.name());
    const std::string& leader = shard.leader_endpoint();
    if (known == nullptr || leader.empty() || leader == known->leader) continue;
    // An older event may name a replica that has left the shard.
    if (std::find(known->replicas.begin(), known->replicas.end(), leader) == known->replicas.end()) continue;
    if (shards == nullptr) shards = std::make_shared<Shards>(*shards_);
    (*shards)[shard.name()].leader = leader;
  }
  if (shards == nullptr) return nullptr;
  auto next = std::make_shared<ChunkMap>(*this);
  next->shards_ = std::move(shards);
  return next;
}

std::shared_ptr<const ChunkMap> ChunkMap::WithLearned(const v1::Route& route) const {
  const CollectionRoutes* known = FindCollection(CollectionId(route.collection_id()));
  if (known == nullptr || route.shard().empty() || route.copy_id() == 0) return nullptr;
  ChunkRoute update{FromProto(route.range()), CopyId(route.copy_id()), Token(route.token()), route.shard()};
  if (update.range.Empty()) return nullptr;
  bool news = false;
  const auto overlapping = known->chunks.Overlapping(update.range);
  for (const ChunkRoute* old : overlapping) news |= old->token < update.token;
  if (!news && !overlapping.empty()) return nullptr;
  auto next = std::make_shared<ChunkMap>(*this);
  next->collections_[known->id].chunks = known->chunks.With({std::move(update)});
  return next;
}

}  // namespace terrane::routing
