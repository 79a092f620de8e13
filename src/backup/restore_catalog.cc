#include "backup/restore_catalog.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "document/builder.h"
#include "document/value.h"

namespace terrane::tools {
namespace {

struct CatalogEntry {
  const v1::Collection* collection = nullptr;
  std::vector<const v1::Chunk*> chunks;
};
using CatalogEntries = std::map<uint32_t, CatalogEntry>;

// Keeps the entries that exist.
void AddCatalogEntries(const v1::Catalog& catalog, CatalogEntries* entries) {
  CatalogEntries added;
  for (const v1::Collection& collection : catalog.collections()) added[collection.id()].collection = &collection;
  for (const v1::Chunk& chunk : catalog.chunks()) {
    const auto entry = added.find(chunk.collection_id());
    if (entry != added.end()) entry->second.chunks.push_back(&chunk);
  }
  entries->merge(added);
}

// The indexes that are missing in `next` may have been dropped before the moment, and others may have lost `unique`.
void DoubtDroppedIndexes(const v1::Collection& next, v1::Collection* collection, std::vector<std::string>* warnings) {
  google::protobuf::RepeatedPtrField<v1::Index> indexes;
  indexes.Swap(collection->mutable_indexes());
  for (v1::Index& index : indexes) {
    const auto later = std::ranges::find(next.indexes(), index.id(), &v1::Index::id);
    const bool stays = later != next.indexes().end();
    if (!stays && index.has_expire_after_seconds()) {
      warnings->push_back(StrCat("the TTL index ", index.name(), " of ", collection->name(),
                                 " is left out, because it was dropped shortly before or after this moment"));
      continue;
    }
    const bool is_in_doubt = !stays || (index.unique() && !later->unique());
    if (is_in_doubt && index.state() == v1::Index::READY) index.set_state(v1::Index::BUILDING);
    *collection->add_indexes() = std::move(index);
  }
}

// The collection's expiry may have ended or grown before the moment.
void DoubtExpiry(const v1::CollectionOptions& next, v1::Collection* collection, std::vector<std::string>* warnings) {
  const v1::CollectionOptions& options = collection->options();
  if (!options.has_expire_after_seconds() ||
      (next.has_expire_after_seconds() && next.expire_after_seconds() <= options.expire_after_seconds()))
    return;
  warnings->push_back(StrCat("the expiry of ", collection->name(),
                             " is left out, because it was changed shortly before or after this moment"));
  collection->mutable_options()->clear_expire_after_seconds();
}

// Any key with the fields of `key` tells the same documents apart as the real one did.
void GuessCollection(const std::string& key, v1::Collection* collection) {
  document::Builder shard_key;
  int fields = 0;
  for (const document::Field& field : document::Fields(key)) {
    if (field.name == "_id") continue;
    shard_key.Append(field.name, 1);
    ++fields;
  }
  if (fields == 0) shard_key.Append("_id", 1);
  collection->set_unsharded(fields == 0);
  collection->set_shard_key(shard_key.Finish());
}

}  // namespace

v1::ArchivedCatalog ExactCatalog(v1::ArchivedCatalog before, const std::vector<v1::CatalogChange>& changes,
                                 const std::vector<const v1::Catalog*>& others) {
  const v1::Catalog read = before.catalog();
  std::map<uint32_t, const v1::Collection*> collections;
  for (const v1::Collection& collection : read.collections()) collections[collection.id()] = &collection;
  // Those that `before` has seen do no harm, because the later ones follow.
  for (const v1::CatalogChange& change : changes) collections[change.collection().id()] = &change.collection();
  CatalogEntries entries;
  AddCatalogEntries(read, &entries);
  for (const v1::Catalog* other : others) AddCatalogEntries(*other, &entries);
  v1::Catalog& catalog = *before.mutable_catalog();
  catalog.clear_collections();
  catalog.clear_chunks();
  for (const auto& [id, collection] : collections) {
    if (collection->state() != v1::Collection::READY) continue;
    *catalog.add_collections() = *collection;
    for (const v1::Chunk* chunk : entries[id].chunks) *catalog.add_chunks() = *chunk;
    if (!entries[id].chunks.empty()) continue;
    v1::Chunk& whole = *catalog.add_chunks();
    whole.set_collection_id(id);
    whole.mutable_range()->set_unbounded(true);
  }
  return before;
}

CatalogAtMoment::CatalogAtMoment(v1::ArchivedCatalog before) : before_(std::move(before)) {
  for (const v1::Collection& collection : before_.catalog().collections()) {
    collections_[collection.id()].name = collection.name();
    ids_[collection.name()].insert(collection.id());
  }
}

void CatalogAtMoment::Forget(uint32_t id) {
  const auto known = collections_.find(id);
  if (known == collections_.end()) return;
  ids_[known->second.name].erase(id);
  collections_.erase(known);
}

void CatalogAtMoment::Apply(const v1::ArchivedChange& change) {
  const uint32_t id = change.collection_id();
  // An empty collection that gets another shard key passes its name to a higher id, without a change. A lower id may also
  // have this name from the catalog, because it is renamed later. That change brings it back.
  const std::set<uint32_t>& namesakes = ids_[change.collection()];
  while (!namesakes.empty() && *namesakes.begin() < id) Forget(*namesakes.begin());
  if (change.kind() == v1::ArchivedChange::DROP) return Forget(id);
  const std::string& name = change.kind() == v1::ArchivedChange::RENAME ? change.renamed_to() : change.collection();
  Known& known = collections_[id];
  if (known.key.empty()) known.key = change.key();
  if (known.name == name) return;
  ids_[known.name].erase(id);
  ids_[name].insert(id);
  known.name = name;
}

v1::ArchivedCatalog CatalogAtMoment::Finish(const std::vector<v1::ArchivedCatalog>& later,
                                            std::vector<std::string>* warnings) const {
  CatalogEntries earlier, next;
  AddCatalogEntries(before_.catalog(), &earlier);
  for (const v1::ArchivedCatalog& catalog : later) AddCatalogEntries(catalog.catalog(), &next);
  v1::ArchivedCatalog result = before_;
  v1::Catalog& catalog = *result.mutable_catalog();
  catalog.clear_collections();
  catalog.clear_chunks();
  for (const auto& [id, known] : collections_) {
    if (*ids_.at(known.name).rbegin() != id) continue;  // it has passed its name on
    v1::Collection& collection = *catalog.add_collections();
    const bool old = earlier.contains(id);
    if (!old && !next.contains(id)) {
      collection.set_id(id);
      collection.set_name(known.name);
      GuessCollection(known.key, &collection);
      v1::Chunk& chunk = *catalog.add_chunks();
      chunk.set_collection_id(id);
      chunk.mutable_range()->set_unbounded(true);
      warnings->push_back(
          StrCat(known.name, " existed only between two backups. Its shard key is guessed, and it has no indexes"));
      continue;
    }
    const CatalogEntry& entry = (old ? earlier : next).at(id);
    collection = *entry.collection;
    collection.set_name(known.name);
    for (const v1::Chunk* chunk : entry.chunks) *catalog.add_chunks() = *chunk;
    if (old && next.contains(id)) {
      DoubtDroppedIndexes(*next.at(id).collection, &collection, warnings);
      DoubtExpiry(next.at(id).collection->options(), &collection, warnings);
    }
    // The indexes are from after the moment, or the collection was dropped and nothing tells what happened before.
    if (!old || (!later.empty() && !next.contains(id))) {
      for (v1::Index& index : *collection.mutable_indexes()) {
        if (index.state() == v1::Index::READY) index.set_state(v1::Index::BUILDING);
      }
    }
  }
  return result;
}

}  // namespace terrane::tools
