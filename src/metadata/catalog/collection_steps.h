// The steps that give a shard a chunk of a collection, with its indexes, options and write gate. Pure.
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
  entry->set_replaces(collection.replaces());
  // A collection that its writer or a restore creates is closed before any proxy has its routes.
  const bool closed = collection.write_gate().closed() &&
                      (collection.write_gate().covers_database() || !collection.write_gate().closed_by().empty());
  if (!collection.has_options() && !closed) return step;
  v1::SetIndexes& schema = *entry->mutable_schema();
  schema.set_collection_id(collection.id());
  schema.set_copy_id(chunk.copy_id());
  schema.set_schema_revision(1);  // every later step replaces it
  if (collection.has_options()) *schema.mutable_options() = collection.options();
  if (closed) *schema.mutable_write_gate() = collection.write_gate();
  // A resharding builds its indexes after the copy.
  if (collection.replaces() == 0) *schema.mutable_indexes() = collection.indexes();
  return step;
}

// Whether its copies need an IndexesStep.
inline bool HasSchemaForShards(const v1::Collection& collection) {
  return collection.next_index_id() != 0 || collection.has_write_gate() || collection.has_options() ||
         collection.name_revision() != 0;
}

inline v1::SetIndexesStep IndexesStep(const v1::Collection& collection, uint32_t copy) {
  v1::SetIndexesStep step;
  auto* set = step.mutable_entry();
  set->set_collection_id(collection.id());
  set->set_copy_id(copy);
  set->set_schema_revision(collection.schema_revision());
  set->set_name_revision(collection.name_revision());
  if (collection.name_revision() != 0 && collection.state() != v1::Collection::DROPPING)
    set->set_name(collection.name());
  step.set_paused(collection.paused_builds());
  *set->mutable_indexes() = collection.indexes();
  if (collection.has_options()) *set->mutable_options() = collection.options();
  if (collection.has_write_gate()) *set->mutable_write_gate() = collection.write_gate();
  return step;
}

}  // namespace terrane::metadata
