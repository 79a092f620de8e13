// Commands for collections that are not sharded, and for names.
#include "common/limits/feature_level.h"
#include "document/builder.h"
#include "document/shard_key.h"
#include "metadata/state/transition.h"
#include "metadata/state/zone_checks.h"

namespace terrane::metadata {
namespace {

// A collection without options of its own takes those of the one that it replaces. If the balancer has spread the replaced
// collection, it may also take back the spread of the result of $out.
void InheritBalancing(const v1::Collection& replaced, v1::Collection* record) {
  v1::BalancingOptions own = record->balancing();
  own.clear_chosen_ms();
  const bool has_own = record->balancing().has_chosen_ms() ? own.ByteSizeLong() > 0 : record->has_balancing();
  if (!replaced.has_balancing() || has_own) return;
  v1::BalancingOptions inherited = replaced.balancing();
  if (!record->temporary()) inherited.clear_chosen_ms();
  record->mutable_balancing()->MergeFrom(inherited);
}

}  // namespace

absl::StatusOr<State::CollectionEntry*> Transition::ReadyCollection(const std::string& name) {
  const auto id = state_.names_.find(name);
  if (id == state_.names_.end() || state_.collections_[id->second].record.entries_of() != 0) {
    return Refuse(absl::StatusCode::kNotFound, v1::ErrorDetail::NO_SUCH_COLLECTION, StrCat("no collection ", name));
  }
  State::CollectionEntry& entry = state_.collections_[id->second];
  if (entry.record.state() != v1::Collection::READY) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat("collection ", name, " is still being created"));
  }
  return &entry;
}

absl::Status Transition::Apply(const v1::MetadataCommand::CreateUnsharded& command) {
  TERRANE_RETURN_IF_ERROR(CheckMayCreate(command.name(), command.writer()));
  const std::string home = state_.HomeOfDatabase(DatabaseOf(command.name()));
  Strings shards = command.layout().shards();
  const Strings& points = command.layout().split_points();
  if (!command.has_layout()) *shards.Add() = home.empty() ? command.shard() : home;
  TERRANE_RETURN_IF_ERROR(CheckChunks(shards, points));
  TERRANE_RETURN_IF_ERROR(CheckView(command.name(), command.options()));
  v1::Collection& record = AddCollection(command.name(), UnshardedKey(), shards, points).record;
  record.set_unsharded(!command.has_layout());
  record.set_spread(command.has_layout());
  record.set_unlisted_until_ms(command.unlisted_until_ms());
  CloseForWriter(command.writer(), &record);
  if (command.has_options()) *record.mutable_options() = command.options();
  if (command.options().has_capped_bytes())
    record.set_shard_key(document::Builder().Append(document::kInsertionField, 1).Finish());
  // In a spread collection, it is ready only with its global entries.
  if (command.has_id_index())
    AddIndex(command.id_index(), &record).set_state(record.spread() ? v1::Index::BUILDING : v1::Index::READY);
  for (const v1::Index& index : command.time_indexes()) AddIndex(index, &record).set_state(v1::Index::READY);
  NoteSchemaChange(record, v1::SchemaChange::CREATE);
  *out_.result.mutable_collection() = record;
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::RenameCollection& command) {
  TERRANE_ASSIGN_OR_RETURN(State::CollectionEntry * entry, ReadyCollection(command.name()));
  v1::Collection& record = entry->record;
  *out_.result.mutable_collection() = record;
  TERRANE_RETURN_IF_ERROR(CheckWriter(record, command.writer()));
  if (command.name() == command.to()) return absl::OkStatus();
  TERRANE_RETURN_IF_ERROR(RefuseView(record, "be renamed"));
  if (state_.feature_level() < kOptionsLevel && record.unsharded() &&
      DatabaseOf(command.name()) != DatabaseOf(command.to())) {
    return Refuse(absl::StatusCode::kInvalidArgument, v1::ErrorDetail::UNKNOWN,
                  StrCat(command.name(), " is not sharded, so it can only be renamed within its database ",
                         "until `terrane upgrade finish`"));
  }
  TERRANE_RETURN_IF_ERROR(CheckMayChangeSchema(record, "rename it"));
  const uint32_t replacement = ReplacementOf(record.id());
  if (replacement != 0 && !IsBeingResharded(record)) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat(command.name(), " is being sharded; rename it afterwards"));
  }
  const auto taken = state_.names_.find(command.to());
  if (taken != state_.names_.end() &&
      (!command.replace() || state_.collections_[taken->second].record.options().has_view_on())) {
    return Refuse(absl::StatusCode::kAlreadyExists, v1::ErrorDetail::COLLECTION_EXISTS,
                  StrCat("collection ", command.to(), " exists"));
  }
  if (command.writer() == 0 || DatabaseOf(command.name()) != DatabaseOf(command.to()))
    TERRANE_RETURN_IF_ERROR(CheckDatabaseGate(command.to(), command.writer()));
  if (taken != state_.names_.end())
    TERRANE_RETURN_IF_ERROR(CheckWriter(state_.collections_[taken->second].record, command.writer()));
  Change();
  v1::NameChange change;
  if (taken != state_.names_.end()) {
    if (state_.feature_level() >= kVersion02Level) change.set_dropped_target(taken->second);
    // $out replaces its target in this way.
    InheritBalancing(state_.collections_[taken->second].record, &record);
    Drop(taken->second);
  }
  change.set_renamed_to(command.to());
  NoteNameChange(record, std::move(change));
  state_.names_.erase(record.name());
  record.set_name(command.to());
  if (replacement != 0) state_.collections_[replacement].record.set_name(command.to());
  if (state_.feature_level() >= kVersion03Level) {
    record.set_name_revision(Change());
    record.set_schema_revision(record.name_revision());
  }
  state_.names_[record.name()] = record.id();
  *out_.delta.add_collections() = record;
  out_.collections.push_back(record.id());
  *out_.result.mutable_collection() = record;
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::ShardCollection& command) {
  TERRANE_ASSIGN_OR_RETURN(State::CollectionEntry * entry, ReadyCollection(command.name()));
  v1::Collection& record = entry->record;
  *out_.result.mutable_collection() = record;
  TERRANE_RETURN_IF_ERROR(CheckMayShard(record));
  if (!command.by_balancer() && IsBeingResharded(record) && record.resharding().by_balancer()) return GiveWay(record);
  if (command.spreads() && record.spread()) {
    if (command.by_balancer() || !record.balancing().has_chosen_ms()) return absl::OkStatus();
    Change();
    record.mutable_balancing()->clear_chosen_ms();
    *out_.result.mutable_collection() = record;
    return absl::OkStatus();
  }
  if (command.spreads() && !record.unsharded())
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat(command.name(), " is sharded already"));
  const bool in_place = command.spreads() || (command.shard_key() == UnshardedKey() && command.split_points().empty() &&
                                              !document::IsKeyOfSpread(record.shard_key()));
  if (record.spread() && !in_place)
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::NOT_EMPTY,
                  StrCat(command.name(), document::IsKeyOfSpread(record.shard_key())
                                             ? " is spread by a hash; use terrane collection reshard"
                                             : " is spread. Shard it by _id, or use terrane collection reshard"));
  if (!record.unsharded() && !record.spread()) {
    // The same command may have come before.
    if (record.shard_key() == command.shard_key()) return absl::OkStatus();
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat(command.name(), " is sharded already, by another key; see terrane collection reshard"));
  }
  if (ReplacementOf(record.id()) != 0 || IsBeingResharded(record)) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat(command.name(), " is being sharded already"));
  }
  TERRANE_RETURN_IF_ERROR(CheckExpectedZones(record, command));
  if (in_place) {
    Change();
    record.clear_unsharded();
    record.set_spread(command.spreads());
    if (record.has_balancing()) record.mutable_balancing()->clear_chosen_ms();
    if (command.by_balancer()) record.mutable_balancing()->set_chosen_ms(now_ms_);
    if (!record.spread() && RelaxIdIndex(&record)) record.set_schema_revision(Change());
    if (!record.spread()) NoteSchemaChange(record, v1::SchemaChange::SHARD);
    *out_.delta.add_collections() = record;
    out_.collections.push_back(record.id());
    *out_.result.mutable_collection() = record;
    return absl::OkStatus();
  }
  TERRANE_RETURN_IF_ERROR(RefuseWhileClosed(record, "shard it by this key"));
  if (!record.indexes().empty()) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat(command.name(), " has indexes. Shard it by _id, or use terrane collection reshard"));
  }
  const v1::Chunk& chunk = entry->chunks.begin()->second;
  if (chunk.migration_id() != 0) {
    return RefuseMigration(
        absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::MIGRATION_CONFLICT,
        *FindMigration(chunk.migration_id()),
        StrCat(command.name(), " is in move ", chunk.migration_id(), "; shard it when that has ended"));
  }
  TERRANE_RETURN_IF_ERROR(CheckChunks(command.shards(), command.split_points()));
  v1::Collection& replacement =
      AddCollection(command.name(), command.shard_key(), command.shards(), command.split_points(), record.id()).record;
  if (record.has_options()) *replacement.mutable_options() = record.options();
  if (record.has_balancing()) *replacement.mutable_balancing() = record.balancing();
  replacement.set_replacement_move(state_.next_migration_id_++);
  *out_.result.mutable_collection() = replacement;
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::GiveUpSharding& command) {
  const auto entry = state_.collections_.find(command.collection_id());
  if (entry == state_.collections_.end() || entry->second.record.state() == v1::Collection::DROPPING) {
    return absl::OkStatus();
  }
  if (entry->second.record.replaces() == 0 || entry->second.record.state() != v1::Collection::CREATING) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat("collection ", command.collection_id(), " is not going to replace another one"));
  }
  Change();
  Drop(command.collection_id());
  return absl::OkStatus();
}

}  // namespace terrane::metadata
