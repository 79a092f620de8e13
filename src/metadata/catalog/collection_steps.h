// The steps that give a shard a chunk of a collection, with its indexes and write gate. Pure.
#pragma once

#include "terrane/v1/shard.pb.h"

namespace terrane::metadata {

inline v1::CreateChunkStep CreateStep(const v1::Collection& collection, const v1::Chunk& chunk) {
  v1::CreateChunkStep step;
  auto* entry = step.mutable_entry();
  entry->set_collection_id(collection.id());
  entry->set_epoch(collection.epoch());
  *entry->mutable_range() = chunk.range();
  entry->set_copy_id(chunk.copy_id());
  entry->set_token(chunk.token());
  entry->set_collection(collection.name());
  entry->set_shard_key(collection.shard_key());
  return step;
}

inline v1::SetIndexesStep IndexesStep(const v1::Collection& collection, uint32_t copy) {
  v1::SetIndexesStep step;
  auto* set = step.mutable_entry();
  set->set_collection_id(collection.id());
  set->set_copy_id(copy);
  set->set_schema_revision(collection.schema_revision());
  *set->mutable_indexes() = collection.indexes();
  if (collection.has_write_gate()) *set->mutable_write_gate() = collection.write_gate();
  return step;
}

}  // namespace terrane::metadata
