#include "routing/chunk_map.h"

#include <algorithm>
#include <utility>

#include "routing/range_proto.h"

namespace terrane::routing {
namespace {

ChunkRoute FromChunk(const v1::Chunk& chunk) {
  return {FromProto(chunk.range()), CopyId(chunk.copy_id()), Token(chunk.token()), chunk.shard()};
}

ShardEndpoints FromShard(const v1::Shard& shard) {
  ShardEndpoints endpoints;
  for (const auto& replica : shard.replicas()) endpoints.replicas.push_back(replica.endpoint());
  endpoints.leader = shard.leader_endpoint();
  return endpoints;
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

const CollectionRoutes* ChunkMap::FindCollection(std::string_view name) const {
  auto it = names_.find(name);
  return it == names_.end() ? nullptr : FindCollection(it->second);
}

const CollectionRoutes* ChunkMap::FindCollection(CollectionId id) const {
  auto it = collections_.find(id);
  return it == collections_.end() ? nullptr : it->second.get();
}

bool ChunkMap::IsReplaced(CollectionId id) const {
  return std::ranges::any_of(collections_, [id](const auto& entry) { return entry.second->replaces == id; });
}

const CollectionRoutes* ChunkMap::FindFrozen(CollectionId id) const {
  auto it = frozen_.find(id);
  return it == frozen_.end() ? nullptr : it->second.get();
}

void ChunkMap::KeepFrozen(const ChunkMap& before) {
  frozen_.clear();
  for (const auto& [id, collection] : collections_) {
    if (!collection->keeps_replaced) continue;
    for (const auto* known : {&std::as_const(collections_), &before.collections_, &before.frozen_}) {
      if (auto it = known->find(collection->replaces); it != known->end()) frozen_.insert(*it);
    }
  }
  for (const auto& [id, collection] : frozen_) collections_.erase(id);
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
  for (const auto& [name, id] : names_) names.push_back(name);
  return names;
}

size_t ChunkMap::chunk_count() const {
  size_t count = 0;
  for (const auto& [id, collection] : collections_) count += collection->chunks.size();
  return count;
}

std::shared_ptr<const ChunkMap> ChunkMap::With(const v1::WatchEvent& event) const {
  if (event.revision() <= revision_.value()) return WithLeaders(event);
  auto next = std::make_shared<ChunkMap>();
  if (!event.snapshot()) *next = *this;
  next->revision_ = Revision(event.revision());
  next->feature_level_ = std::max(feature_level_, event.feature_level());

  std::map<CollectionId, std::vector<ChunkRoute>> updates;
  for (const v1::Chunk& chunk : event.chunks())
    updates[CollectionId(chunk.collection_id())].push_back(FromChunk(chunk));

  const auto forget_name = [&next](CollectionId id) {
    const CollectionRoutes* known = next->FindCollection(id);
    if (known == nullptr) return;
    auto name = next->names_.find(known->name);
    if (name != next->names_.end() && name->second == id) next->names_.erase(name);
  };
  const auto drop = [&](CollectionId id) {
    forget_name(id);
    next->collections_.erase(id);
  };
  for (uint32_t id : event.dropped_collections()) drop(CollectionId(id));
  for (const v1::Collection& message : event.collections()) {
    const CollectionId id(message.id());
    // A snapshot has a collection that is being dropped only if a resharding has frozen it.
    const bool is_frozen = event.snapshot() && message.state() == v1::Collection::DROPPING &&
                           std::ranges::any_of(event.collections(), [&](const v1::Collection& other) {
                             return other.replaces() == id.value();
                           });
    if (message.state() != v1::Collection::READY && !is_frozen) {
      drop(id);
      continue;
    }
    auto collection = std::make_shared<CollectionRoutes>();
    if (const CollectionRoutes* known = next->FindCollection(id)) *collection = *known;
    collection->id = id;
    collection->name = message.name();
    collection->shard_key = message.shard_key();
    collection->unsharded = message.unsharded();
    collection->epoch = message.epoch();
    if (message.has_options()) collection->options = std::make_shared<v1::CollectionOptions>(message.options());
    collection->replaces = CollectionId(message.replaces());
    collection->keeps_replaced = message.resharding().stage() == v1::Resharding::SWITCHED ||
                                 message.resharding().stage() == v1::Resharding::KEEPING_OLD;
    forget_name(id);  // it may have got another one
    if (!is_frozen) next->names_[collection->name] = id;
    next->collections_[id] = std::move(collection);
  }
  for (auto& [id, chunks] : updates) {
    const CollectionRoutes* known = next->FindCollection(id);
    if (known == nullptr) continue;  // the collection is not ready, or is being dropped
    auto collection = std::make_shared<CollectionRoutes>(*known);
    collection->chunks = known->chunks.With(chunks);
    if (event.snapshot()) {
      if (const CollectionRoutes* before = FindCollection(id)) {
        const std::vector<ChunkRoute> ahead = Ahead(before->chunks, collection->chunks);
        if (!ahead.empty()) collection->chunks = collection->chunks.With(ahead);
      }
    }
    next->collections_[id] = std::move(collection);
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
  auto collection = std::make_shared<CollectionRoutes>(*known);
  collection->chunks = known->chunks.With({std::move(update)});
  auto next = std::make_shared<ChunkMap>(*this);
  next->collections_[known->id] = std::move(collection);
  return next;
}

}  // namespace terrane::routing
