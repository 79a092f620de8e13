#include "metadata/server/change_sources.h"

#include <algorithm>
#include <set>

#include "common/base/hybrid_clock.h"
#include "common/base/status.h"
#include "common/base/time_text.h"
#include "common/limits/change_scope.h"
#include "migration/stages.h"

namespace terrane::metadata {
namespace {

absl::Status CheckChangesExist(const State& state, uint64_t from) {
  if (from <= state.names_known_after()) {
    return MakeStatus(absl::StatusCode::kOutOfRange, "the metadata service knows the names of collections only since ",
                      UtcText(WallOfHybrid(state.names_known_after())));
  }
  for (const auto& [name, shard] : state.removed_shards()) {
    if (from > shard.emptied_time()) continue;
    return MakeStatus(absl::StatusCode::kOutOfRange, "shard ", name, " was removed, and had chunks until ",
                      UtcText(WallOfHybrid(shard.emptied_time())));
  }
  return absl::OkStatus();
}

// Any other shard gets a chunk only through a later call of the metadata service, which moves its clock forward.
void AddShardsWithChanges(const State& state, uint64_t from, v1::ChangeSourcesResponse* sources) {
  std::set<std::string_view> receiving;
  for (const auto& [id, record] : state.migrations()) {
    if (!migration::IsEnded(migration::StageOf(record))) receiving.insert(record.target());
  }
  for (const auto& [id, lost] : state.lost_chunks()) receiving.insert(lost.heir());
  for (const auto& [name, shard] : state.shards()) {
    if (state.ChunksOfShards().contains(name) || shard.emptied_time() >= from || receiving.contains(name))
      sources->add_shards(name);
  }
}

void AddNamesInScope(const State& state, std::string_view scope, uint64_t from, v1::ChangeSourcesResponse* sources) {
  const std::deque<v1::NameChange>& changes = state.name_changes();
  const auto first = std::partition_point(changes.begin(), changes.end(),
                                          [from](const v1::NameChange& one) { return one.hybrid_time() < from; });
  std::set<uint32_t> ids;
  for (auto change = first; change != changes.end(); ++change) {
    if (IsInScope(change->name(), scope)) ids.insert(change->collection_id());
  }
  for (const auto& [id, entry] : state.collections()) {
    if (entry.record.state() != v1::Collection::DROPPING && entry.record.entries_of() == 0 &&
        IsInScope(entry.record.name(), scope))
      ids.insert(id);
  }
  for (auto change = first; change != changes.end(); ++change) {
    if (!ids.contains(change->collection_id())) continue;
    v1::ChangeSourcesResponse::Name& name = *sources->add_names();
    name.set_collection_id(change->collection_id());
    name.set_name(change->name());
    name.set_until(change->hybrid_time());
    name.set_dropped(change->dropped());
    name.set_renamed_to(change->renamed_to());
    name.set_database_ended(change->database_ended());
    name.set_resharded(change->resharded());
    name.set_has_key_switch(change->has_key_switch());
    name.set_dropped_target(change->dropped_target());
  }
  for (const uint32_t id : ids) {
    const State::CollectionEntry* const entry = state.FindCollection(CollectionId(id));
    if (entry == nullptr || entry->record.state() == v1::Collection::DROPPING) continue;
    v1::ChangeSourcesResponse::Name& name = *sources->add_names();
    name.set_collection_id(id);
    name.set_name(entry->record.name());
  }
}

}  // namespace

absl::StatusOr<v1::ChangeSourcesResponse> SourcesOfChanges(const State& state, std::string_view scope, uint64_t from) {
  TERRANE_RETURN_IF_ERROR(CheckChangesExist(state, from));
  v1::ChangeSourcesResponse sources;
  AddShardsWithChanges(state, from, &sources);
  AddNamesInScope(state, scope, from, &sources);
  return sources;
}

absl::Status AddCatalogChanges(const State& state, uint64_t from, uint64_t until, v1::ChangeSourcesResponse* sources) {
  const CatalogHistory& history = state.catalog_history();
  if (from <= history.known_after()) {
    return MakeStatus(absl::StatusCode::kOutOfRange,
                      "the metadata service knows the changes of collections only since ",
                      UtcText(WallOfHybrid(history.known_after())));
  }
  for (auto change = std::ranges::lower_bound(history.changes(), from, {}, &v1::CatalogChange::hybrid_time);
       change != history.changes().end() && change->hybrid_time() <= until; ++change)
    *sources->add_catalog() = *change;
  return absl::OkStatus();
}

absl::Status AddSchemaChanges(const State& state, std::string_view scope, uint64_t from,
                              v1::ChangeSourcesResponse* sources) {
  if (from <= state.schemas_known_after()) {
    return MakeStatus(absl::StatusCode::kOutOfRange, "the metadata service knows the changes of schemas only since ",
                      UtcText(WallOfHybrid(state.schemas_known_after())));
  }
  const std::deque<v1::SchemaChange>& changes = state.schema_changes();
  for (auto change = std::ranges::lower_bound(changes, from, {}, &v1::SchemaChange::hybrid_time);
       change != changes.end(); ++change) {
    if (IsInScope(change->name(), scope)) *sources->add_schemas() = *change;
  }
  return absl::OkStatus();
}

}  // namespace terrane::metadata
