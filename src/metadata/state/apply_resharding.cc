// Commands for the record of a resharding. The collection that has the name carries it.
//
//   PREPARING -> CREATING -> COPYING -> CATCHING_UP <-> SWITCHING -> SWITCHED -> KEEPING_OLD -> DONE
//       +-----------+-----------+------------+--------------+--> CANCELLING -> CANCELLED
#include <algorithm>

#include "common/limits/feature_level.h"
#include "document/index/index_key.h"
#include "document/schema_specs.h"
#include "document/shard_key.h"
#include "metadata/state/index_variants.h"
#include "metadata/state/spread_ids.h"
#include "metadata/state/transition.h"
#include "metadata/state/zone_checks.h"

namespace terrane::metadata {
namespace {

using Record = v1::Resharding;

bool IsReshardingEdge(const Record& record, Record::Stage to) {
  const Record::Stage from = record.stage();
  if (to == Record::CANCELLING) return IsBeforeSwitch(record);
  if (from == Record::SWITCHING && to == Record::CATCHING_UP) return true;
  if (from == Record::DONE || from == Record::CANCELLED) return false;
  return to == from || to == from + 1;
}

bool ShardKeyBeginsWith(const std::string& key, const std::string& beginning) {
  const auto whole = document::ShardKeyPattern::Parse(key), part = document::ShardKeyPattern::Parse(beginning);
  return whole.ok() && part.ok() && whole->BeginsWith(*part);
}

// mongosh sends 1.0 for 1.
bool IsSameShardKey(const std::string& a, const std::string& b) {
  return ShardKeyBeginsWith(a, b) && ShardKeyBeginsWith(b, a);
}

bool IsSameResharding(const Record& running, const Record& wanted) {
  const auto bytes = [](const v1::Zone& zone) { return zone.SerializeAsString(); };
  return running.kind() == wanted.kind() && running.by_balancer() == wanted.by_balancer() &&
         IsSameShardKey(running.new_key(), wanted.new_key()) &&
         (wanted.shards().empty() || std::ranges::equal(running.shards(), wanted.shards())) &&
         (wanted.zones().empty() || std::ranges::equal(running.zones(), wanted.zones(), {}, bytes, bytes));
}

bool NeedsNoResharding(const State::CollectionEntry& entry, const Record& wanted) {
  const v1::Collection& collection = entry.record;
  if (wanted.kind() == v1::UNSHARD)
    return collection.unsharded() &&
           (wanted.shards().empty() || wanted.shards(0) == entry.chunks.begin()->second.shard());
  if (wanted.kind() == v1::SPREAD && collection.spread())
    return IsSameShardKey(collection.shard_key(), wanted.new_key());
  return wanted.kind() != v1::REDISTRIBUTE && !collection.unsharded() && !collection.spread() &&
         IsSameShardKey(collection.shard_key(), wanted.new_key());
}

bool ReshardingKeepsZones(const v1::Collection& collection, const Record& wanted) {
  return wanted.kind() == v1::REFINE || (wanted.kind() == v1::REDISTRIBUTE && wanted.zones().empty() &&
                                         IsSameShardKey(collection.shard_key(), wanted.new_key()));
}

absl::Status CheckKindOfResharding(const v1::Collection& collection, const Record& wanted) {
  const std::string& name = collection.name();
  if (wanted.kind() == v1::UNSHARD && collection.unsharded())
    return FailedPrecondition(name, " is not sharded. To bring it to another shard, move it");
  if (wanted.kind() == v1::SPREAD && wanted.step() == 0 && !collection.unsharded() && !collection.spread())
    return FailedPrecondition(name, " cannot be spread, because it has a shard key");
  if (wanted.kind() == v1::REFINE && (collection.unsharded() || collection.spread()))
    return FailedPrecondition(name, " is not sharded, so it has no shard key to refine");
  if (wanted.kind() == v1::REFINE && !ShardKeyBeginsWith(wanted.new_key(), collection.shard_key()))
    return InvalidArgument("shard_key: a refined key must begin with all fields of the present key of ", name);
  if (!collection.zones().empty() && wanted.zones().empty() && !ReshardingKeepsZones(collection, wanted))
    return FailedPrecondition(name, " has zones, which are ranges of its present key; remove them first");
  return absl::OkStatus();
}

// At the switch, because an operator can change pins and options until then.
void PassOnPlacement(const State::CollectionEntry& source, State::CollectionEntry* target) {
  const Record& record = source.record.resharding();
  *target->record.mutable_zones() = record.zones();
  if (source.record.has_balancing()) *target->record.mutable_balancing() = source.record.balancing();
  const bool unshards_by_hand = record.kind() == v1::UNSHARD && !record.by_balancer() && record.step() == 0;
  if (unshards_by_hand) target->record.mutable_balancing()->set_never_spread(true);
  for (auto& [min, chunk] : target->chunks) {
    if (unshards_by_hand) chunk.set_pinned(!record.shards().empty());
    if (record.kind() == v1::REFINE) chunk.set_pinned(source.chunks.Containing(min)->pinned());
  }
}

// Null: the target has no such index `_id_` of its own.
const v1::Index* OwnIdIndex(const v1::Collection& source, const v1::Collection& target, const v1::Index& wanted) {
  const auto own = std::ranges::find(target.indexes(), wanted.name(), &v1::Index::name);
  const bool fits = own != target.indexes().end() && own->unique() == wanted.unique() &&
                    own->collation() == wanted.collation() &&
                    std::ranges::count(source.indexes(), own->id(), &v1::Index::id) == 0;
  return fits ? &*own : nullptr;
}

}  // namespace

absl::Status Transition::GiveWay(const v1::Collection& resharded) {
  if (IsBeforeSwitch(resharded.resharding())) {
    Change();
    CancelResharding(&state_.collections_[resharded.id()].record, "it has given way to a command", /*failed=*/false);
  }
  // Proxies and clients send the request again.
  return Refuse(absl::StatusCode::kUnavailable, v1::ErrorDetail::WRITES_CLOSED,
                "the balancer is ending a resharding of its own");
}

absl::Status Transition::CheckMayChangeSchema(const v1::Collection& collection, std::string_view afterwards) {
  // The target of a resharding from an earlier level may have taken the id of the next index.
  const v1::Resharding& record = collection.resharding();
  const bool follows = record.target() == 0 || record.schema_revision() != 0;
  return state_.feature_level() >= kVersion03Level && follows ? absl::OkStatus()
                                                              : RefuseWhileResharded(collection, afterwards);
}

absl::Status Transition::RefuseWhileResharded(const v1::Collection& collection, std::string_view afterwards) {
  if (!IsBeingResharded(collection)) return absl::OkStatus();
  if (collection.resharding().by_balancer()) return GiveWay(collection);
  return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                StrCat(collection.name(), " is being resharded; ", afterwards, " afterwards"));
}

void Transition::EnterStage(v1::Collection* collection, Record::Stage stage) {
  const bool gives_up_switch = collection->resharding().stage() == Record::SWITCHING && stage != Record::SWITCHED;
  collection->mutable_resharding()->set_stage(stage);
  collection->mutable_resharding()->set_stage_since_ms(now_ms_);
  out_.collections.push_back(collection->id());
  // The proxies confirm that they can hear of the switch, and hold new transactions during it. At the end, they forget the
  // old routes.
  if (stage == Record::SWITCHING || gives_up_switch || stage == Record::DONE)
    *out_.delta.add_collections() = *collection;
}

absl::Status Transition::CheckMayReshard(const v1::Collection& collection, const Record& wanted) {
  const auto refuse = [this](std::string why) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN, std::move(why));
  };
  for (const auto& [id, other] : state_.collections_) {
    if (!IsBeingResharded(other.record)) continue;
    if (other.record.resharding().by_balancer() && !wanted.by_balancer()) return GiveWay(other.record);
    // A restore waits for its turn.
    if (wanted.step() != 0)
      return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::MIGRATION_CONFLICT,
                    StrCat(other.record.name(), " is being resharded"));
    // The caller may lack the right to know the other name.
    return refuse(id == collection.id() ? StrCat(collection.name(), " is being resharded already")
                                        : "another collection is being resharded, and only one can be at a time");
  }
  if (ReplacementOf(collection.id()) != 0) return refuse(StrCat(collection.name(), " is being sharded already"));
  TERRANE_RETURN_IF_ERROR(CheckMayShard(collection));
  if (wanted.step() == 0) TERRANE_RETURN_IF_ERROR(RefuseWhileClosed(collection, "reshard it"));
  if (std::ranges::any_of(collection.indexes(), IsVariant))
    return refuse(
        StrCat("terrane upgrade libraries is rebuilding indexes of ", collection.name(), "; finish it first"));
  // The restore of a shard may need a resharding.
  if (!state_.lost_chunks_.empty() && wanted.step() == 0)
    return refuse("the chunks of a dead shard are being replaced; try again soon");
  for (const auto& [id, move] : state_.migrations_) {
    if (move.collection_id() != collection.id() || move.reversible_ms() == 0 ||
        migration::IsEnded(migration::StageOf(move)))
      continue;
    return refuse(StrCat("move ", id, " of ", collection.name(), " can still be taken back; finish it first"));
  }
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::StartResharding& command) {
  TERRANE_ASSIGN_OR_RETURN(State::CollectionEntry* const entry, ReadyCollection(command.collection()));
  v1::Collection& collection = entry->record;
  const Record& wanted = command.wanted();
  const bool is_under_way = IsBeingResharded(collection) && collection.resharding().stage() != Record::CANCELLING;
  const bool balancer_may = collection.spread() ? collection.balancing().has_chosen_ms()
                                                : wanted.kind() == v1::SPREAD && !collection.balancing().never_spread();
  if (wanted.by_balancer() && !balancer_may)
    return Refuse(absl::StatusCode::kAborted, v1::ErrorDetail::UNKNOWN, "the collection has changed meanwhile");
  if (is_under_way ? IsSameResharding(collection.resharding(), wanted) : NeedsNoResharding(*entry, wanted)) {
    *out_.result.mutable_collection() = collection;
    if (!is_under_way) out_.result.mutable_collection()->clear_resharding();
    return absl::OkStatus();
  }
  TERRANE_RETURN_IF_ERROR(CheckExpectedZones(collection, command));
  TERRANE_RETURN_IF_ERROR(CheckMayReshard(collection, wanted));
  if (const absl::Status fits = CheckKindOfResharding(collection, wanted); !fits.ok())
    return Refuse(fits.code(), v1::ErrorDetail::UNKNOWN, std::string(MessageOf(fits)));
  TERRANE_RETURN_IF_ERROR(CheckSplitPoints(wanted.split_points()));
  Change();
  if (KeepsOldDocuments(collection)) EnterStage(&collection, Record::DONE);
  Record& record = *collection.mutable_resharding() = Record();
  record.set_id(state_.next_migration_id_++);
  record.set_attempt(1);
  record.set_source(collection.id());
  record.set_old_key(collection.shard_key());
  record.set_was_unsharded(collection.unsharded() || collection.spread());
  record.set_kind(wanted.kind());
  *record.mutable_shards() = wanted.shards();
  *record.mutable_zones() = ReshardingKeepsZones(collection, wanted) ? collection.zones() : wanted.zones();
  record.set_new_key(wanted.new_key());
  record.set_allow_missing_key(wanted.allow_missing_key());
  record.set_chunks(wanted.chunks());
  *record.mutable_split_points() = wanted.split_points();
  record.set_max_pause_ms(wanted.max_pause_ms());
  record.set_keep_old_ms(wanted.keep_old_ms());
  record.set_began_ms(now_ms_);
  record.set_step(wanted.step());
  record.set_by_balancer(wanted.by_balancer());
  if (wanted.by_balancer()) collection.mutable_balancing()->set_chosen_ms(now_ms_);
  if (wanted.kind() == v1::SPREAD && !wanted.by_balancer() && collection.has_balancing())
    collection.mutable_balancing()->clear_chosen_ms();
  EnterStage(&collection, Record::PREPARING);
  if (SpreadsByField(record)) MakeIdsUnique(&collection);
  *out_.result.mutable_collection() = collection;
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::SteerResharding& command) {
  TERRANE_ASSIGN_OR_RETURN(State::CollectionEntry* const entry, ReadyCollection(command.collection()));
  v1::Collection& collection = entry->record;
  const auto refuse = [&](std::string_view why) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN, StrCat(collection.name(), why));
  };
  if (!collection.has_resharding()) return refuse(" is not being resharded");
  Record& record = *collection.mutable_resharding();
  const bool is_cancelled = record.stage() >= Record::CANCELLING;
  if (command.wish() == v1::FINISH_RESHARDING) {
    if (IsBeforeSwitch(record) || is_cancelled) return refuse(" has not been switched to the new key");
    Change();
    record.set_keep_old_ms(0);
    if (record.stage() == Record::KEEPING_OLD) EnterStage(&collection, Record::DONE);
  } else if (is_cancelled) {
    if (command.wish() != v1::CANCEL_RESHARDING) return refuse(" is not being resharded: that was cancelled");
  } else if (!IsBeforeSwitch(record)) {
    return refuse(" has its new key already. To go back, reshard it again");
  } else if (command.wish() == v1::CANCEL_RESHARDING) {
    Change();
    CancelResharding(&collection, "an operator has cancelled it", /*failed=*/false);
  } else {
    Change();
    record.set_stopped(command.wish() == v1::STOP_RESHARDING);
    out_.collections.push_back(collection.id());
  }
  *out_.result.mutable_collection() = collection;
  return absl::OkStatus();
}

void Transition::MakeIdsUnique(v1::Collection* collection) {
  const auto known = std::ranges::find(*collection->mutable_indexes(), "_id_", &v1::Index::name);
  if (known == collection->mutable_indexes()->end()) {
    v1::Index index = document::IdIndex("");
    index.set_format(document::kIndexFormat);
    index.set_max_entries_bytes(document::kMaxEntriesBytes);
    AddIndex(index, collection).set_unique(true);
  } else if (known->unique()) {
    return;
  } else {
    known->set_unique(true);
  }
  TellSchema(collection);
}

// Without a collation, only a spread by a field needs that.
void Transition::UndoMakeIdsUnique(v1::Collection* collection) {
  const auto index = std::ranges::find(*collection->mutable_indexes(), "_id_", &v1::Index::name);
  if (index == collection->mutable_indexes()->end() || !index->collation().empty() ||
      !ContainsShardKey(*index, collection->shard_key()))
    return;
  if (document::IsKeyOfSpread(collection->shard_key())) {
    index->clear_unique();
  } else {
    collection->mutable_indexes()->erase(index);
  }
  TellSchema(collection);
}

void Transition::EndSwitchAttempt(v1::Collection* collection) {
  for (auto& [min, chunk] : state_.collections_[collection->id()].chunks) {
    chunk.set_token(chunk.token() + 1);
    Tell(chunk);
  }
  Record& record = *collection->mutable_resharding();
  record.set_attempt(record.attempt() + 1);
  record.mutable_progress()->set_fences_remain(true);
}

void Transition::CancelResharding(v1::Collection* collection, const std::string& why, bool failed) {
  Record& record = *collection->mutable_resharding();
  // Drop clears the chunks in the update for proxies. So it must run before EndSwitchAttempt adds the new tokens.
  if (record.target() != 0) Drop(record.target());
  if (record.stage() == Record::SWITCHING) EndSwitchAttempt(collection);
  record.set_reason(why);
  record.set_failed(failed);
  record.clear_stopped();
  record.clear_split_points();
  EnterStage(collection, Record::CANCELLING);
  if (SpreadsByField(record)) UndoMakeIdsUnique(collection);
}

void Transition::PassOnSchema(v1::Collection* source, const v1::MetadataCommand::AdvanceResharding& command) {
  v1::Collection& target = state_.collections_[source->resharding().target()].record;
  const v1::Collection before = target;
  target.clear_indexes();
  for (const v1::Index& index : source->indexes()) {
    // Such documents are in the order of `_id` themselves.
    const bool is_in_order = target.unsharded() || (target.spread() && !document::IsKeyOfSpread(target.shard_key()));
    const bool is_outdated = command.has_id_index() || (is_in_order && (!index.unique() || index.collation().empty()));
    if (index.name() != "_id_" || !is_outdated) *target.add_indexes() = index;
  }
  if (!target.unsharded() && !target.spread()) RelaxIdIndex(&target);
  if (source->has_options()) *target.mutable_options() = source->options();
  if (target.has_options()) target.mutable_options()->clear_spread_arrays();
  target.set_next_index_id(std::max(source->next_index_id(), target.next_index_id()));
  if (command.has_id_index()) {
    const v1::Index* const own = OwnIdIndex(*source, before, command.id_index());
    (own != nullptr ? *target.add_indexes() = *own : AddIndex(command.id_index(), &target)).set_state(v1::Index::READY);
  }
  if (command.schema_revision() == 0) return;
  if (source->has_write_gate()) *target.mutable_write_gate() = source->write_gate();
  source->set_next_index_id(target.next_index_id());
  source->mutable_resharding()->set_schema_revision(command.schema_revision());
  target.set_schema_revision(Change());
  out_.collections.push_back(target.id());
}

absl::Status Transition::CreateReshardTarget(v1::Collection* source,
                                             const v1::MetadataCommand::AdvanceResharding& command) {
  TERRANE_RETURN_IF_ERROR(CheckChunks(command.shards(), command.split_points()));
  Record& record = *source->mutable_resharding();
  v1::Collection& target =
      AddCollection(source->name(), record.new_key(), command.shards(), command.split_points(), source->id()).record;
  target.set_unsharded(record.kind() == v1::UNSHARD);
  target.set_spread(record.kind() == v1::SPREAD);
  record.set_target(target.id());
  record.clear_chunks();
  record.clear_split_points();
  PassOnSchema(source, command);
  return absl::OkStatus();
}

absl::Status Transition::SwitchToTarget(v1::Collection* source, const v1::MetadataCommand::AdvanceResharding& command) {
  if (command.source_digest().SerializeAsString() != command.target_digest().SerializeAsString()) {
    return Refuse(absl::StatusCode::kDataLoss, v1::ErrorDetail::DIGEST_MISMATCH,
                  StrCat("the copy differs from the collection. It has ", command.target_digest().count(), " of ",
                         command.source_digest().count(), " documents"));
  }
  v1::Collection& target = state_.collections_[source->resharding().target()].record;
  PassOnPlacement(state_.collections_[source->id()], &state_.collections_[target.id()]);
  if (state_.feature_level() >= kVersion03Level) {
    target.set_first_id(source->first_id() != 0 ? source->first_id() : source->id());
    target.set_temporary(source->temporary());
    if (command.has_new_digest()) *source->mutable_resharding()->mutable_new_proof() = command.new_digest();
  }
  Record& record = *target.mutable_resharding() = source->resharding();
  *record.mutable_progress() = command.progress();
  *record.mutable_proof() = command.source_digest();
  record.set_pause_ms(command.pause_ms());
  record.clear_stopped();
  record.clear_reason();
  EnterStage(&target, Record::SWITCHED);
  if (command.has_arrays()) {  // no proxy knows the target yet, so none has to be stopped
    target.mutable_options()->set_spread_arrays(v1::CollectionOptions::ARRAYS_ALLOWED);
    target.set_schema_revision(Change());
  }
  v1::MetadataCommand::CollectionReady ready;
  ready.set_collection_id(target.id());
  TERRANE_RETURN_IF_ERROR(Apply(ready));
  source->clear_resharding();
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::AdvanceResharding& command) {
  const auto entry = state_.collections_.find(command.collection_id());
  v1::Collection* const collection = entry == state_.collections_.end() ? nullptr : &entry->second.record;
  if (collection == nullptr || collection->state() != v1::Collection::READY ||
      collection->resharding().id() != command.id() || collection->resharding().stage() != command.from() ||
      collection->resharding().attempt() != command.attempt()) {
    return Refuse(absl::StatusCode::kAborted, v1::ErrorDetail::STALE_ATTEMPT, "the resharding has changed meanwhile");
  }
  Record& record = *collection->mutable_resharding();
  const bool changes_stage = command.to() != command.from();
  if (!IsReshardingEdge(record, command.to())) {
    return Refuse(absl::StatusCode::kInvalidArgument, v1::ErrorDetail::UNKNOWN,
                  StrCat("a resharding cannot go from ", Record::Stage_Name(command.from()), " to ",
                         Record::Stage_Name(command.to())));
  }
  if (command.to() == Record::SWITCHING && record.stopped())
    return Refuse(absl::StatusCode::kAborted, v1::ErrorDetail::STALE_ATTEMPT, "the resharding was stopped");
  const bool switches = changes_stage && command.to() == Record::SWITCHED;
  const uint64_t known_schema = switches ? record.schema_revision() : command.schema_revision();
  // Without one, the leader has prepared the resharding below that level. Its schema cannot change (CheckMayChangeSchema).
  if (known_schema != 0 && known_schema != collection->schema_revision())
    return Refuse(absl::StatusCode::kAborted, v1::ErrorDetail::STALE_ATTEMPT, "indexes or options have changed");
  if (switches) return SwitchToTarget(collection, command);
  if (changes_stage && command.to() == Record::CREATING) {
    TERRANE_RETURN_IF_ERROR(CreateReshardTarget(collection, command));
  } else if (command.schema_revision() != 0 && record.stage() == Record::CATCHING_UP) {
    PassOnSchema(collection, command);
  }
  Change();
  *record.mutable_progress() = command.progress();
  if (command.to() == Record::CANCELLING) {
    CancelResharding(collection, command.reason(), /*failed=*/true);
  } else if (changes_stage) {
    if (command.from() == Record::SWITCHING) {
      EndSwitchAttempt(collection);
      record.set_reason(command.reason());
    }
    EnterStage(collection, command.to());
  }
  return absl::OkStatus();
}

}  // namespace terrane::metadata
