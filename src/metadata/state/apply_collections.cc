// Commands for collections and their chunks.
#include "metadata/state/global_indexes.h"
#include "metadata/state/transition.h"

namespace terrane::metadata {

using migration::Stage;

absl::Status Transition::CheckMayCreate(const std::string& name, uint64_t writer) {
  const bool exists = state_.FindCollection(name) != nullptr;
  // A stale writer must not take the collection of its successor for its own.
  if (!exists || writer != 0) TERRANE_RETURN_IF_ERROR(CheckDatabaseGate(name, writer));
  if (!exists) return absl::OkStatus();
  return Refuse(absl::StatusCode::kAlreadyExists, v1::ErrorDetail::COLLECTION_EXISTS,
                StrCat("collection ", name, " exists"));
}

absl::Status Transition::CheckChunks(const Strings& shards, const Strings& split_points) {
  if (shards.empty()) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::NO_SUCH_SHARD,
                  "there is no shard to put the collection on");
  }
  for (const std::string& shard : shards) {
    if (state_.FindShard(shard) == nullptr) {
      return Refuse(absl::StatusCode::kNotFound, v1::ErrorDetail::NO_SUCH_SHARD, StrCat("no shard ", shard));
    }
  }
  return CheckSplitPoints(split_points);
}

absl::Status Transition::CheckSplitPoints(const Strings& split_points) {
  for (int i = 0; i < split_points.size(); ++i) {
    if (split_points[i].empty() || (i > 0 && split_points[i] <= split_points[i - 1])) {
      return Refuse(absl::StatusCode::kInvalidArgument, v1::ErrorDetail::UNKNOWN,
                    StrCat("split point ", i + 1, " is not greater than the one before it"));
    }
  }
  return absl::OkStatus();
}

State::CollectionEntry& Transition::AddCollection(const std::string& name, const std::string& shard_key,
                                                  const Strings& shards, const Strings& split_points,
                                                  uint32_t replaces) {
  const uint64_t revision = Change();
  const uint32_t id = state_.next_collection_id_++;
  State::CollectionEntry& entry = state_.collections_[id];
  entry.record.set_id(id);
  entry.record.set_name(name);
  entry.record.set_shard_key(shard_key);
  entry.record.set_epoch(revision);
  entry.record.set_schema_revision(revision);
  entry.record.set_state(v1::Collection::CREATING);
  entry.record.set_replaces(replaces);
  if (replaces == 0) state_.names_[name] = id;
  state_.SortOut(id);
  for (int i = 0; i <= split_points.size(); ++i) {
    v1::Chunk chunk;
    chunk.set_collection_id(id);
    if (i > 0) chunk.mutable_range()->set_min(split_points[i - 1]);
    if (i < split_points.size()) {
      chunk.mutable_range()->set_max(split_points[i]);
    } else {
      chunk.mutable_range()->set_unbounded(true);
    }
    chunk.set_copy_id(state_.next_copy_id_++);
    chunk.set_token(FirstOfEpoch(state_.epoch()));
    chunk.set_shard(shards[i % shards.size()]);
    chunk.set_cut_ms(PlacementTime());
    CountChunks(chunk.shard(), 1);
    entry.chunks.Add(std::move(chunk));
  }
  out_.collections.push_back(id);
  return entry;
}

absl::Status Transition::Apply(const v1::MetadataCommand::CreateCollection& command) {
  TERRANE_RETURN_IF_ERROR(CheckMayCreate(command.name(), command.writer()));
  TERRANE_RETURN_IF_ERROR(CheckChunks(command.shards(), command.split_points()));
  v1::Collection& record =
      AddCollection(command.name(), command.shard_key(), command.shards(), command.split_points()).record;
  record.set_spread(command.spread());
  CloseForWriter(command.writer(), &record);
  *out_.result.mutable_collection() = record;
  NoteSchemaChange(out_.result.collection(), v1::SchemaChange::CREATE);
  if (!command.spread()) NoteSchemaChange(out_.result.collection(), v1::SchemaChange::SHARD);
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::CollectionReady& command) {
  auto entry = state_.collections_.find(command.collection_id());
  if (entry == state_.collections_.end() || entry->second.record.state() == v1::Collection::DROPPING) {
    return Refuse(absl::StatusCode::kAborted, v1::ErrorDetail::NO_SUCH_COLLECTION,
                  StrCat("collection ", command.collection_id(), " is being dropped"));
  }
  v1::Collection& record = entry->second.record;
  *out_.result.mutable_collection() = record;
  if (record.state() == v1::Collection::READY) return absl::OkStatus();
  Change();
  // A collection gives way to this one, which has another shard key.
  if (record.replaces() != 0) {
    const uint32_t replaced = record.replaces();
    const v1::Collection& old = state_.collections_[replaced].record;
    const bool is_hidden = old.spread() ? record.unsharded() || record.spread() : old.unsharded() && record.spread();
    if (!is_hidden)
      NoteSchemaChange(record, (old.unsharded() || old.spread()) && !record.unsharded() ? v1::SchemaChange::SHARD
                                                                                        : v1::SchemaChange::RESHARD);
    record.set_state(v1::Collection::READY);  // so that it is not dropped together with the other one
    Drop(replaced, Ending::kReplaced);
    state_.names_[record.name()] = record.id();
  }
  record.set_state(v1::Collection::READY);
  *out_.delta.add_collections() = record;
  for (const auto& [min, chunk] : entry->second.chunks) Tell(chunk);
  out_.collections.push_back(record.id());
  *out_.result.mutable_collection() = record;
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::DropCollection& command) {
  auto name = state_.names_.find(command.name());
  if (name == state_.names_.end()) {
    return Refuse(absl::StatusCode::kNotFound, v1::ErrorDetail::NO_SUCH_COLLECTION,
                  StrCat("no collection ", command.name()));
  }
  const uint32_t id = name->second;
  if (state_.collections_[id].record.entries_of() != 0 && state_.UsedEntries().contains(id))
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat(command.name(), " belongs to a unique index; drop that instead"));
  TERRANE_RETURN_IF_ERROR(CheckWriter(state_.collections_[id].record, command.writer()));
  Change();
  Drop(id, command.ends_database() ? Ending::kDroppedWithDatabase : Ending::kDropped);
  *out_.result.mutable_collection() = state_.collections_[id].record;
  return absl::OkStatus();
}

uint32_t Transition::ReplacementOf(uint32_t id) const {
  for (const State::CollectionEntry* entry : state_.UnsettledCollections()) {
    if (entry->record.replaces() == id && entry->record.state() == v1::Collection::CREATING) return entry->record.id();
  }
  return 0;
}

void Transition::NoteNameChange(const v1::Collection& collection, v1::NameChange change) {
  if (!ServesStreams() || collection.entries_of() != 0) return;
  if (state_.feature_level() >= kVersion03Level) {
    state_.former_collections_.Note(collection, state_.collections_[collection.id()].chunks, change, Change(), now_ms_,
                                    &out_.delta);
  }
  std::deque<v1::NameChange>& changes = state_.name_changes_;
  const uint64_t last = changes.empty() ? state_.names_known_after_ : changes.back().hybrid_time();
  change.set_hybrid_time(std::max(hybrid_time_, last + 1));
  change.set_collection_id(collection.id());
  change.set_name(collection.name());
  AddNameChange(change, out_.delta.mutable_name_changes());
  changes.push_back(std::move(change));
  if (changes.size() <= kKeptNameChanges) return;
  state_.names_known_after_ = changes.front().hybrid_time();
  changes.pop_front();
}

void Transition::Drop(uint32_t id, Ending ending) {
  if (const uint32_t replacement = ReplacementOf(id); replacement != 0) Drop(replacement);
  // End the collection's moves in the same command (trap T66), so that a later commit finds another stage and is
  // refused.
  for (auto& [migration_id, record] : state_.migrations_) {
    if (record.collection_id() != id) continue;
    const Stage stage = migration::StageOf(record);
    if (migration::BeforeCommit(stage)) {
      Abort(&record, "the collection was dropped");
    } else if (stage == Stage::kReversible && record.way_back() == 0) {
      EnterStage(&record, Stage::kCleaning);
      FreeChunk(record);
      FollowWayBack(record);
      Tell(record);
    }
  }
  // The heirs may have created these chunks, and must drop them.
  for (auto lost = state_.lost_chunks_.begin(); lost != state_.lost_chunks_.end();) {
    const auto present = lost++;
    if (present->second.collection_id() == id) PassToHeir(present->first);
  }
  v1::Collection& collection = state_.collections_[id].record;
  if (collection.state() == v1::Collection::READY) {
    v1::NameChange change;
    change.set_dropped(ending != Ending::kReplaced);
    change.set_resharded(ending == Ending::kReplaced && IsBeingResharded(collection));
    change.set_has_key_switch(change.resharded() && collection.resharding().has_new_proof());
    change.set_database_ended(ending == Ending::kDroppedWithDatabase);
    NoteNameChange(collection, std::move(change));
  }
  // A proxy that does not hear of this would continue to write. The shards refuse that already for a replaced collection.
  if (state_.feature_level() >= kVersion03Level) {
    const bool takes_writes = collection.state() == v1::Collection::READY && ending != Ending::kReplaced;
    collection.set_name_revision(takes_writes ? Change() : 0);
    if (takes_writes) collection.set_schema_revision(collection.name_revision());
  }
  collection.set_state(v1::Collection::DROPPING);
  const auto name = state_.names_.find(collection.name());
  if (name != state_.names_.end() && name->second == id) state_.names_.erase(name);
  out_.delta.clear_chunks();  // proxies no longer need them
  out_.delta.add_dropped_collections(id);
  out_.collections.push_back(id);
}

absl::Status Transition::Apply(const v1::MetadataCommand::CollectionGone& command) {
  auto entry = state_.collections_.find(command.collection_id());
  if (entry == state_.collections_.end()) return absl::OkStatus();
  if (entry->second.record.state() != v1::Collection::DROPPING) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat("collection ", entry->second.record.name(), " is not being dropped"));
  }
  for (const auto& [id, record] : state_.migrations_) {
    if (record.collection_id() == command.collection_id() && !migration::IsEnded(migration::StageOf(record))) {
      return RefuseMigration(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::MIGRATION_CONFLICT, record,
                             StrCat("move ", id, " of the collection has not ended"));
    }
  }
  Change();
  out_.collections.push_back(command.collection_id());
  for (const auto& [min, chunk] : entry->second.chunks) CountChunks(chunk.shard(), -1);
  state_.collections_.erase(entry);
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::SplitChunk& command) {
  const KeyRange range = migration::FromProto(command.range());
  v1::Chunk* chunk = FindExact(command.collection_id(), command.range());
  if (chunk == nullptr) {
    return Refuse(absl::StatusCode::kAborted, v1::ErrorDetail::NO_SUCH_CHUNK,
                  StrCat("collection ", command.collection_id(), " has no chunk ", range.ToString(), " any more"));
  }
  if (chunk->token() != command.expected_token()) {
    return Refuse(
        absl::StatusCode::kAborted, v1::ErrorDetail::STALE_ROUTE,
        StrCat("chunk ", range.ToString(), " has token ", chunk->token(), ", not ", command.expected_token()));
  }
  if (chunk->migration_id() != 0) {
    return RefuseMigration(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::MIGRATION_CONFLICT,
                           *FindMigration(chunk->migration_id()),
                           StrCat("chunk ", range.ToString(), " is in move ", chunk->migration_id()));
  }
  const v1::Collection& collection = state_.collections_[command.collection_id()].record;
  if (collection.unsharded()) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat(collection.name(), " is not sharded, so its chunk is not split"));
  }
  TERRANE_RETURN_IF_ERROR(RefuseWhileResharded(collection, "split its chunks"));
  if (WaitsForGlobalIndexes(collection))
    return Refuse(
        absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
        StrCat(collection.name(), " can be split when its unique indexes have become global; see terrane index list"));
  if (command.at() <= range.min || !range.Contains(command.at())) {
    return Refuse(absl::StatusCode::kInvalidArgument, v1::ErrorDetail::UNKNOWN,
                  StrCat("the split point does not lie inside of chunk ", range.ToString()));
  }
  TERRANE_RETURN_IF_ERROR(CheckHasOwner(*chunk));
  Change();
  CountChunks(chunk->shard(), 1);
  chunk->set_cut_ms(PlacementTime());
  v1::Chunk right = *chunk;
  right.mutable_range()->set_min(command.at());
  chunk->mutable_range()->clear_unbounded();
  chunk->mutable_range()->set_max(command.at());
  const v1::Chunk& added = state_.collections_[command.collection_id()].chunks.Add(std::move(right));
  Tell(*chunk);
  Tell(added);
  *out_.result.add_chunks() = *chunk;
  *out_.result.add_chunks() = added;
  return absl::OkStatus();
}

}  // namespace terrane::metadata
