#include "backup/restore_formers.h"

#include <algorithm>

#include "backup/backup_folder.h"
#include "common/base/status.h"

namespace terrane::tools {
namespace {

std::vector<v1::Chunk> SavedChunksOf(uint32_t collection, const std::vector<const v1::Catalog*>& saved) {
  for (const v1::Catalog* const catalog : saved) {
    const auto own = std::ranges::equal_range(catalog->chunks(), collection, {}, &v1::Chunk::collection_id);
    if (!own.empty()) return {own.begin(), own.end()};
  }
  v1::Chunk whole;
  whole.set_collection_id(collection);
  whole.mutable_range()->set_unbounded(true);
  return {whole};
}

}  // namespace

FormerCollections FindFormers(const v1::Catalog& at_moment, const std::vector<v1::CatalogChange>& changes,
                              const std::vector<const v1::Catalog*>& saved) {
  std::map<uint32_t, const v1::KeySwitch*> switches;  // by the new id
  for (const v1::CatalogChange& change : changes) {
    // Ids grow, so no chain of them is a circle.
    if (change.has_key_switch() && change.key_switch().old_id() < change.collection().id())
      switches[change.collection().id()] = &change.key_switch();
  }
  for (const v1::Chunk& copied : saved.front()->chunks()) switches.erase(copied.collection_id());
  FormerCollections formers;
  for (const v1::Collection& collection : at_moment.collections()) {
    for (auto end = switches.find(collection.id()); end != switches.end(); end = switches.find(end->second->old_id())) {
      std::vector<FormerCollection>& chain = formers[collection.id()];
      chain.insert(chain.begin(), {*end->second, SavedChunksOf(end->second->old_id(), saved)});
    }
  }
  return formers;
}

v1::Catalog WithFormers(v1::Catalog catalog, const FormerCollections& formers) {
  for (const auto& [id, chain] : formers) {
    for (const FormerCollection& former : chain) {
      catalog.add_collections()->set_id(former.end.old_id());
      catalog.mutable_chunks()->Add(former.chunks.begin(), former.chunks.end());
    }
  }
  std::stable_sort(catalog.mutable_chunks()->pointer_begin(), catalog.mutable_chunks()->pointer_end(),
                   [](const v1::Chunk* a, const v1::Chunk* b) { return a->collection_id() < b->collection_id(); });
  return catalog;
}

absl::Status JoinProofs(const FormerCollections& formers, std::map<uint32_t, v1::Digest>* proofs) {
  absl::Status status;
  for (const auto& [id, chain] : formers) {
    v1::Digest digest;
    for (const FormerCollection& former : chain) {
      AddDigest((*proofs)[former.end.old_id()], &digest);
      proofs->erase(former.end.old_id());
      if (digest.SerializeAsString() != former.end.old_digest().SerializeAsString()) {
        status.Update(DataLoss("the backup has ", digest.count(), " documents with the digest ", SumText(digest),
                               " for a collection that had ", former.end.old_digest().count(), " with ",
                               SumText(former.end.old_digest()), " at its resharding"));
      }
      digest = former.end.new_digest();
    }
    AddDigest(digest, &(*proofs)[id]);
  }
  return status;
}

}  // namespace terrane::tools
