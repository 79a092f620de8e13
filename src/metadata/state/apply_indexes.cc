// Commands for the definitions of indexes. The shards build them (index_backend.h).
#include <algorithm>

#include "common/limits/feature_level.h"
#include "document/collection_kind.h"
#include "document/value.h"
#include "metadata/state/global_indexes.h"
#include "metadata/state/index_variants.h"
#include "metadata/state/spread_ids.h"
#include "metadata/state/transition.h"

namespace terrane::metadata {
namespace {

// Whether two indexes would have the same entries.
bool SameEntries(const v1::Index& a, const v1::Index& b) {
  return a.key() == b.key() && a.filter() == b.filter() && a.sparse() == b.sparse() && a.collation() == b.collation() &&
         a.wildcard_projection() == b.wildcard_projection();
}

bool IsTextIndex(const v1::Index& index) {
  return document::FindDirect(index.search_options(), "weights").has_value();
}

bool SameDefinition(v1::Index a, v1::Index b) {
  for (v1::Index* index : {&a, &b}) {
    index->clear_id();
    index->clear_state();
    index->clear_problem();
    index->clear_global();
    index->clear_ends_with_id();
    index->clear_max_entries_bytes();
    index->clear_background();
    index->clear_fingerprint();
  }
  return a.SerializeAsString() == b.SerializeAsString();
}

v1::SchemaChange ChangeOfIndex(const v1::Index& index) {
  v1::SchemaChange change;
  *change.mutable_index() = index;
  return change;
}

}  // namespace

absl::Status Transition::RefuseTwin(const v1::Collection& collection, const v1::Index& index) {
  for (const v1::Index& known : collection.indexes()) {
    if (known.name() == index.name() || document::IsTimeIndex(collection.options(), known.name())) continue;
    const bool does_more = known.unique() != index.unique() && state_.feature_level() >= kVersion02Level;
    if (does_more || !SameEntries(known, index)) continue;
    return Refuse(absl::StatusCode::kAlreadyExists, v1::ErrorDetail::INDEX_CONFLICT,
                  StrCat(collection.name(), " has an index with this key, ", known.name(), ", and other options"));
  }
  return absl::OkStatus();
}

absl::Status Transition::ChangeIndex(const v1::MetadataCommand::ConfigureCollection& command,
                                     v1::Collection* collection) {
  const v1::IndexChange& change = command.index();
  const auto index = std::ranges::find(*collection->mutable_indexes(), change.name(), &v1::Index::name);
  if (index == collection->mutable_indexes()->end())
    return Refuse(absl::StatusCode::kNotFound, v1::ErrorDetail::NO_SUCH_INDEX,
                  StrCat(collection->name(), " has no index ", change.name()));
  if ((change.has_unique() || change.has_prepare_unique()) && HasVariant(*collection, change.name()))
    return Refuse(
        absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
        StrCat("terrane upgrade libraries is rebuilding the index ", change.name(), "; change it afterwards"));
  for (v1::Index& one : *collection->mutable_indexes()) {
    if (one.name() != change.name()) continue;
    if (change.has_hidden()) one.set_hidden(change.hidden());
    if (change.has_expire_after_seconds()) one.set_expire_after_seconds(change.expire_after_seconds());
  }
  if (change.has_unique() && change.unique() != index->unique()) {
    // The shards have refused new duplicates since before the search. Any change in between may have interrupted that.
    if (change.unique() && (!index->prepare_unique() || command.searched_revision() != collection->schema_revision()))
      return Refuse(absl::StatusCode::kAborted, v1::ErrorDetail::UNKNOWN,
                    StrCat(collection->name(), " was changed during the search for duplicates; try again"));
    index->set_unique(change.unique());
    index->clear_prepare_unique();
    TERRANE_RETURN_IF_ERROR(RefuseTwin(*collection, *index));
  }
  if (change.has_prepare_unique() && !index->unique()) index->set_prepare_unique(change.prepare_unique());
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::CreateIndex& command) {
  TERRANE_ASSIGN_OR_RETURN(State::CollectionEntry * entry, ReadyCollection(command.collection()));
  v1::Collection& record = entry->record;
  TERRANE_RETURN_IF_ERROR(RefuseView(record, "have indexes"));
  if (ReplacementOf(record.id()) != 0 && !IsBeingResharded(record)) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat(record.name(), " is being sharded; create the index afterwards"));
  }
  for (const v1::Index& known : record.indexes()) {
    // Restores and $out ask for all indexes that a collection had. This one came with the options.
    const bool is_of_time = document::IsTimeIndex(record.options(), known.name()) &&
                            known.name() == command.index().name() && known.key() == command.index().key();
    if (is_of_time || SameDefinition(known, command.index())) {
      *out_.result.mutable_collection() = record;
      *out_.result.mutable_index() = known;
      return absl::OkStatus();
    }
    if (IsTextIndex(known) && IsTextIndex(command.index())) {
      return Refuse(
          absl::StatusCode::kAlreadyExists, v1::ErrorDetail::INDEX_CONFLICT,
          StrCat(record.name(), " has the text index ", known.name(), ", and a collection can have only one"));
    }
    if (known.name() == command.index().name()) {
      return Refuse(absl::StatusCode::kAlreadyExists, v1::ErrorDetail::INDEX_CONFLICT,
                    StrCat(record.name(), " has another index with the name ", known.name()));
    }
  }
  TERRANE_RETURN_IF_ERROR(RefuseTwin(record, command.index()));
  TERRANE_RETURN_IF_ERROR(CheckMayChangeSchema(record, "create the index"));
  const uint64_t revision = Change();
  const v1::Index* const index = &AddIndex(command.index(), &record);
  record.set_schema_revision(revision);
  out_.collections.push_back(record.id());
  *out_.delta.add_collections() = *out_.result.mutable_collection() = record;
  *out_.result.mutable_index() = *index;
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::DropIndex& command) {
  TERRANE_ASSIGN_OR_RETURN(State::CollectionEntry * entry, ReadyCollection(command.collection()));
  v1::Collection& record = entry->record;
  auto* indexes = record.mutable_indexes();
  const auto index = std::ranges::find(*indexes, command.name(), [](const v1::Index& one) { return one.name(); });
  if (index == indexes->end()) {
    return Refuse(absl::StatusCode::kNotFound, v1::ErrorDetail::NO_SUCH_INDEX,
                  StrCat(record.name(), " has no index ", command.name()));
  }
  if (index->name() == "_id_" && index->state() != v1::Index::FAILED && NeedsIdIndexOfSpread(record)) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat(record.name(), " needs the index _id_ for its spread"));
  }
  if (index->name() == "_id_" && index->unique() && index->state() != v1::Index::FAILED &&
      (record.options().has_capped_bytes() || !index->collation().empty())) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat(record.name(), " needs the index _id_ to keep `_id` unique"));
  }
  if (document::IsTimeIndex(record.options(), index->name())) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat(record.name(), " is a time series, so it keeps the index ", index->name()));
  }
  TERRANE_RETURN_IF_ERROR(CheckMayChangeSchema(record, "drop the index"));
  const uint64_t revision = Change();
  if (index->state() == v1::Index::READY) NoteSchemaChange(record, v1::SchemaChange::DROP_INDEX, ChangeOfIndex(*index));
  if (state_.feature_level() >= kVersion03Level) *out_.result.mutable_index() = *index;
  EraseIndexes(&record, [&command](const v1::Index& one) { return one.name() == command.name(); });
  record.set_schema_revision(revision);
  out_.collections.push_back(record.id());
  *out_.delta.add_collections() = *out_.result.mutable_collection() = record;
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::EndIndexBuild& command) {
  const auto entry = state_.collections_.find(command.collection_id());
  if (entry == state_.collections_.end()) return absl::OkStatus();
  for (v1::Index& index : *entry->second.record.mutable_indexes()) {
    if (index.id() != command.index_id() || index.state() != v1::Index::BUILDING) continue;
    if (command.problem().empty() && LacksEntries(index))
      return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                    "the index lacks its global entries");
    if (command.problem().empty()) {
      // A chunk that has moved since got its copy with all indexes (stage_copying.cc), but that copy has not been asked yet.
      for (const auto& [min, chunk] : entry->second.chunks) {
        if (std::ranges::find(command.copies(), chunk.copy_id()) == command.copies().end()) {
          return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                        StrCat("copy ", chunk.copy_id(), " has not been asked for its indexes"));
        }
      }
    }
    const uint64_t revision = Change();
    // All copies must hear that it has failed, because a unique index would still refuse writes.
    if (!command.problem().empty()) entry->second.record.set_schema_revision(revision);
    index.set_state(command.problem().empty() ? v1::Index::READY : v1::Index::FAILED);
    index.set_problem(command.problem());
    if (command.problem().empty() && !IsVariant(index))
      NoteSchemaChange(entry->second.record, v1::SchemaChange::CREATE_INDEX, ChangeOfIndex(index));
    out_.collections.push_back(command.collection_id());
    // Proxies choose the order of unsorted matches by the indexes.
    if (entry->second.record.state() == v1::Collection::READY) *out_.delta.add_collections() = entry->second.record;
  }
  return absl::OkStatus();
}

}  // namespace terrane::metadata
