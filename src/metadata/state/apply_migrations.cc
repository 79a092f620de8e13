// Commands that change the records of moves. docs/internals/move-protocol.md describes the stages, and what each of them means for
// the shards.
#include <algorithm>

#include "common/limits/feature_level.h"
#include "metadata/state/transition.h"
#include "migration/batches.h"
#include "migration/receipt.h"

namespace terrane::metadata {

using migration::Edge;
using migration::Stage;

v1::Migration* Transition::FindMigration(uint64_t id) {
  auto record = state_.migrations_.find(id);
  return record == state_.migrations_.end() ? nullptr : &record->second;
}

absl::StatusOr<v1::Migration*> Transition::Compare(uint64_t id, uint32_t attempt, const v1::Migration::Stage* stage) {
  v1::Migration* record = FindMigration(id);
  if (record == nullptr) {
    return Refuse(absl::StatusCode::kNotFound, v1::ErrorDetail::NO_SUCH_MIGRATION, StrCat("no move ", id));
  }
  if (record->attempt() != attempt || (stage != nullptr && record->stage() != *stage)) {
    return RefuseMigration(absl::StatusCode::kAborted, v1::ErrorDetail::STALE_ATTEMPT, *record,
                           StrCat("move ", id, " is in ", migration::NameOf(migration::StageOf(*record)), ", attempt ",
                                  record->attempt()));
  }
  return record;
}

void Transition::EnterStage(v1::Migration* record, Stage stage) {
  record->set_stage(migration::ToProto(stage));
  record->set_stage_since_ms(now_ms_);
  if (!migration::BeforeCommit(stage)) record->clear_paused();
  if (migration::IsEnded(stage)) record->set_finished_ms(now_ms_);
  const bool is_new = stage == Stage::kPlanned && state_.feature_level() >= kWayBackLevel;
  if (is_new || !record->events().empty()) migration::NoteEvent(record, now_ms_);
}

void Transition::RaiseToken(v1::Migration* record) {
  record->set_token(record->token() + 1);
  v1::Chunk* chunk = FindExact(record->collection_id(), record->range());
  if (chunk == nullptr || chunk->migration_id() != record->id()) return;
  chunk->set_token(record->token());
  Tell(*chunk);
}

void Transition::FreeChunk(const v1::Migration& record) {
  v1::Chunk* chunk = FindExact(record.collection_id(), record.range());
  if (chunk == nullptr || chunk->migration_id() != record.id()) return;
  chunk->clear_migration_id();
  if (record.fold() == 0 && !record.aborted_with_batch()) chunk->set_moved_ms(PlacementTime());
}

void Transition::Abort(v1::Migration* record, const std::string& why) {
  if (record->stage() == v1::Migration::FENCING) RaiseToken(record);
  record->set_reason(why);
  EnterStage(record, Stage::kAborting);
  FollowWayBack(*record);
  FollowPartner(*record);
  Tell(*record);
}

absl::Status Transition::CheckTarget(const v1::Chunk& chunk, const std::string& target, uint64_t job) {
  TERRANE_RETURN_IF_ERROR(CheckHasOwner(chunk));
  TERRANE_ASSIGN_OR_RETURN(const v1::Shard* const shard, LiveShard(target));
  if (shard->has_drain() && (job == 0 || shard->drain().job() != job)) {
    return Refuse(
        absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
        StrCat("shard ", target, " drains, so it gets no chunks (terrane shard drain ", target, " --cancel)"));
  }
  const KeyRange range = migration::FromProto(chunk.range());
  for (const auto& [id, earlier] : state_.migrations_) {
    // That shard may still have a fence or an import for these keys.
    if (!earlier.chunk_freed() || migration::IsEnded(migration::StageOf(earlier)) ||
        earlier.collection_id() != chunk.collection_id() || !migration::FromProto(earlier.range()).Overlaps(range) ||
        target !=
            (earlier.stage() == v1::Migration::ABORTING && !earlier.forced() ? earlier.target() : earlier.source()))
      continue;
    return RefuseMigration(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::MIGRATION_CONFLICT, earlier,
                           StrCat("shard ", target, " has not yet confirmed the end of move ", id));
  }
  return absl::OkStatus();
}

v1::Migration& Transition::AddMigration(v1::Chunk* chunk, const std::string& target, uint32_t target_copy) {
  const uint64_t id = state_.next_migration_id_++;
  v1::Migration& record = state_.migrations_[id];
  record.set_id(id);
  record.set_collection_id(chunk->collection_id());
  *record.mutable_range() = chunk->range();
  record.set_source(chunk->shard());
  record.set_target(target);
  record.set_source_copy(chunk->copy_id());
  record.set_target_copy(target_copy);
  record.set_attempt(1);
  record.set_token(chunk->token());
  record.set_schema_revision(state_.collections_[chunk->collection_id()].record.schema_revision());
  record.set_max_pause_ms(kDefaultMaxPauseMs);
  record.set_created_ms(now_ms_);
  record.set_request_id(request_id_);
  EnterStage(&record, Stage::kPlanned);
  chunk->set_migration_id(id);
  Tell(record);
  return record;
}

absl::Status Transition::Apply(const v1::MetadataCommand::StartMigration& command) {
  // A repeated request must not start a second move (trap T41). The list of recent request ids is limited, so look for
  // the id in the records, too.
  if (!request_id_.empty()) {
    for (const auto& [id, record] : state_.migrations_) {
      if (record.request_id() == request_id_) {
        Answer(record);
        return absl::OkStatus();
      }
    }
  }
  if (command.job() != 0) TERRANE_RETURN_IF_ERROR(CheckJobWants(command));
  auto entry = state_.collections_.find(command.collection_id());
  if (entry == state_.collections_.end() || entry->second.record.state() != v1::Collection::READY) {
    return Refuse(absl::StatusCode::kNotFound, v1::ErrorDetail::NO_SUCH_COLLECTION,
                  StrCat("collection ", command.collection_id(), " does not exist or is not ready"));
  }
  const KeyRange range = migration::FromProto(command.range());
  v1::Chunk* chunk = FindExact(command.collection_id(), command.range());
  if (chunk == nullptr) {
    return Refuse(absl::StatusCode::kAborted, v1::ErrorDetail::NO_SUCH_CHUNK,
                  StrCat("collection ", entry->second.record.name(), " has no chunk ", range.ToString(), " any more"));
  }
  if (chunk->migration_id() != 0) {
    return RefuseMigration(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::MIGRATION_CONFLICT,
                           *FindMigration(chunk->migration_id()),
                           StrCat("chunk ", range.ToString(), " is in move ", chunk->migration_id(), " already"));
  }
  if (chunk->token() != command.expected_token()) {
    return Refuse(
        absl::StatusCode::kAborted, v1::ErrorDetail::STALE_ROUTE,
        StrCat("chunk ", range.ToString(), " has token ", chunk->token(), ", not ", command.expected_token()));
  }
  TERRANE_RETURN_IF_ERROR(RefuseWhileResharded(entry->second.record, "move its chunks"));
  if (ReplacementOf(command.collection_id()) != 0) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat(entry->second.record.name(), " is being sharded; move its chunks afterwards"));
  }
  if (command.target() == chunk->shard()) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat("chunk ", range.ToString(), " is on ", command.target(), " already"));
  }
  TERRANE_RETURN_IF_ERROR(CheckTarget(*chunk, command.target(), command.job()));
  if (chunk->pinned() && !command.cause().empty()) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat("chunk ", range.ToString(), " is pinned"));
  }
  if (command.max_pause_ms() < 0) {
    return Refuse(absl::StatusCode::kInvalidArgument, v1::ErrorDetail::UNKNOWN, "max_pause_ms is negative");
  }
  Change();
  v1::Migration& record = AddMigration(chunk, command.target(), state_.next_copy_id_++);
  if (command.max_pause_ms() != 0) record.set_max_pause_ms(command.max_pause_ms());
  record.set_reversible_ms(command.reversible_ms());
  record.set_leased(command.reversible_ms() > 0 && state_.feature_level() >= kVersion03Level);
  record.set_mirror_ms(command.mirror_ms());
  record.set_cause(command.cause());
  record.set_pins(command.pins());
  record.set_job(command.job());
  Answer(record);
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::AdvanceMigration& command) {
  const v1::Migration::Stage from = command.from();
  TERRANE_ASSIGN_OR_RETURN(v1::Migration * record, Compare(command.id(), command.attempt(), &from));
  const Stage stage = migration::StageOf(*record);
  const bool stays = command.to() == command.from();
  if (!migration::IsKnownStage(command.to()) || (stays && migration::IsEnded(stage)) ||
      (!stays && migration::EdgeBetween(stage, static_cast<Stage>(command.to())) != Edge::kAdvance)) {
    return RefuseMigration(
        absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN, *record,
        StrCat("no way from ", migration::NameOf(stage), " to stage ", static_cast<int>(command.to())));
  }
  if (!stays && record->abort_requested() && migration::BeforeCommit(stage)) {
    return RefuseMigration(absl::StatusCode::kAborted, v1::ErrorDetail::STALE_ATTEMPT, *record,
                           StrCat("move ", record->id(), " is to be aborted"));
  }
  if (record->paused()) {
    return RefuseMigration(absl::StatusCode::kAborted, v1::ErrorDetail::STALE_ATTEMPT, *record,
                           StrCat("move ", record->id(), " is paused"));
  }
  // Only its way back ends a window, and that switches only on a wish.
  const bool in_window = record->way_back() != 0 && (stage == Stage::kReversible || stage == Stage::kRollingBack);
  const bool unwished =
      record->reverses() != 0 && command.to() == v1::Migration::FENCING && record->wish() == v1::Migration::NO_WISH;
  if (!stays && (in_window || unwished || command.to() == v1::Migration::ROLLING_BACK)) {
    return RefuseMigration(absl::StatusCode::kAborted, v1::ErrorDetail::STALE_ATTEMPT, *record,
                           StrCat("move ", record->id(), " waits for the operator"));
  }
  // A segment makes the indexes of its copy begin again. So neither half of a merge may serve while the other copies.
  const v1::Migration* const partner = FindMigration(record->partner());
  if (command.to() == v1::Migration::VERIFYING && partner != nullptr && partner->stage() < v1::Migration::CATCHING_UP) {
    return RefuseMigration(absl::StatusCode::kAborted, v1::ErrorDetail::STALE_ATTEMPT, *record,
                           StrCat("move ", partner->id(), " is still copying"));
  }
  if (command.to() == v1::Migration::VERIFYING && migration::BatchOf(*record) != 0 && !record->fold_copied()) {
    return RefuseMigration(absl::StatusCode::kAborted, v1::ErrorDetail::STALE_ATTEMPT, *record,
                           StrCat("another move of its ", migration::KindOfBatch(*record), " is still copying"));
  }
  Change();
  const v1::Migration& update = command.update();
  if (update.pin() != 0) record->set_pin(update.pin());
  // Set only for a collection with indexes, which all nodes of the metadata service know.
  if (update.schema_revision() != 0) record->set_schema_revision(update.schema_revision());
  if (update.fence_deadline_ms() != 0) record->set_fence_deadline_ms(update.fence_deadline_ms());
  if (update.has_figures()) *record->mutable_figures() = update.figures();
  if (!update.reason().empty()) record->set_reason(update.reason());
  if (!stays) {
    // The reason why the move waited is outdated now. The reason why it was aborted stays.
    if (update.reason().empty() && stage != Stage::kAborting && record->way_back() == 0) record->clear_reason();
    EnterStage(record, static_cast<Stage>(command.to()));
  }
  const Stage now = migration::StageOf(*record);
  if (now == Stage::kCleaning || now == Stage::kAborted) FreeChunk(*record);
  if (now == Stage::kReversible && !stays) OpenWindow(record);
  if (!stays) FollowPartner(*record);
  FollowWayBack(*record);
  Tell(*record);
  Answer(*record);
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::EndAttempt& command) {
  TERRANE_ASSIGN_OR_RETURN(v1::Migration * record, Compare(command.id(), command.attempt(), nullptr));
  const Stage stage = migration::StageOf(*record);
  const Stage to = command.abort() ? Stage::kAborting : Stage::kCatchingUp;
  if (migration::EdgeBetween(stage, to) != Edge::kEndAttempt) {
    return RefuseMigration(
        absl::StatusCode::kAborted, v1::ErrorDetail::STALE_ATTEMPT, *record,
        StrCat("move ", command.id(), " is in ", migration::NameOf(stage), ": this attempt can not be ended"));
  }
  Change();
  auto* ended = record->add_attempts();
  ended->set_attempt(record->attempt());
  ended->set_why(command.why());
  ended->set_lasted_ms(std::max<int64_t>(0, now_ms_ - record->stage_since_ms()));
  if (stage == Stage::kFencing) RaiseToken(record);
  record->set_reason(command.why());
  record->clear_fence_deadline_ms();
  if (record->reverses() != 0) SettleWish(record, command);
  if (!command.abort()) record->set_attempt(record->attempt() + 1);
  EnterStage(record, to);
  FollowPartner(*record);
  FollowWayBack(*record);
  Tell(*record);
  Answer(*record);
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::CommitMigration& command) {
  const v1::Migration::Stage fencing = v1::Migration::FENCING;
  TERRANE_ASSIGN_OR_RETURN(v1::Migration * record, Compare(command.id(), command.attempt(), &fencing));
  if (record->abort_requested()) {
    return RefuseMigration(absl::StatusCode::kAborted, v1::ErrorDetail::STALE_ATTEMPT, *record,
                           StrCat("move ", record->id(), " is to be aborted"));
  }
  if (record->reverses() != 0 && record->wish() != v1::Migration::ROLLBACK) {
    return RefuseMigration(absl::StatusCode::kAborted, v1::ErrorDetail::STALE_ATTEMPT, *record,
                           StrCat("no rollback of move ", record->reverses(), " was asked for"));
  }
  if (command.fence() == 0 || command.read_fence() == 0 || command.complete() == 0) {
    return RefuseMigration(
        absl::StatusCode::kInvalidArgument, v1::ErrorDetail::UNKNOWN, *record,
        "a commit needs the log positions of the write fence (F), the read fence (G) and the complete copy (K)");
  }
  auto entry = state_.collections_.find(record->collection_id());
  if (entry == state_.collections_.end() || entry->second.record.state() != v1::Collection::READY ||
      entry->second.record.schema_revision() != record->schema_revision() ||
      command.schema_revision() != record->schema_revision()) {
    return RefuseMigration(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN, *record,
                           "the collection's indexes changed since the move began");
  }
  v1::Chunk* chunk = FindExact(record->collection_id(), record->range());
  if (chunk == nullptr || chunk->migration_id() != record->id() || chunk->token() != record->token() ||
      chunk->copy_id() != record->source_copy()) {
    return RefuseMigration(absl::StatusCode::kInternal, v1::ErrorDetail::UNKNOWN, *record,
                           "the chunk does not match the record of its move");
  }
  Change();
  GiveChunk(chunk, record->target(), record->target_copy());
  if (record->pins()) chunk->set_pinned(true);
  record->set_fence(command.fence());
  record->set_read_fence(command.read_fence());
  record->set_complete(command.complete());
  *record->mutable_fence_digest() = command.digest();
  if (command.has_figures()) *record->mutable_figures() = command.figures();
  record->clear_reason();
  EnterStage(record, Stage::kCommitted);
  if (migration::BatchOf(*record) != 0) FollowBatch(*record);
  Tell(*chunk);
  Tell(*record);
  Answer(*record);
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::RequestAbort& command) {
  v1::Migration* record = FindMigration(command.id());
  if (record == nullptr) {
    return Refuse(absl::StatusCode::kNotFound, v1::ErrorDetail::NO_SUCH_MIGRATION, StrCat("no move ", command.id()));
  }
  const Stage stage = migration::StageOf(*record);
  Answer(*record);
  if (stage == Stage::kAborting || stage == Stage::kAborted || record->abort_requested()) return absl::OkStatus();
  if (!migration::BeforeCommit(stage)) {
    return RefuseMigration(
        absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN, *record,
        StrCat("move ", command.id(), " is ", migration::NameOf(stage), ": ", record->target(),
               " owns the chunk, so the move can no longer be aborted",
               stage == Stage::kReversible && record->way_back() != 0 ? ", but it can be rolled back" : ""));
  }
  Change();
  record->set_abort_requested(true);
  record->set_reason(command.why().empty() ? "abort was asked for" : command.why());
  Tell(*record);
  Answer(*record);
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::FreeChunk& command) {
  v1::Migration* record = FindMigration(command.id());
  if (record == nullptr || record->stage() != command.stage() ||
      (record->stage() != v1::Migration::COMMITTED && record->stage() != v1::Migration::ABORTING)) {
    return Refuse(absl::StatusCode::kAborted, v1::ErrorDetail::STALE_ATTEMPT,
                  StrCat("move ", command.id(), " does not wait for a shard"));
  }
  Answer(*record);
  if (record->chunk_freed()) return absl::OkStatus();
  Change();
  record->set_chunk_freed(true);
  if (record->reason().empty()) record->set_reason(command.why());
  FreeChunk(*record);
  FollowWayBack(*record);
  Tell(*record);
  Answer(*record);
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::ForgetMigrations& command) {
  if (command.below() <= state_.dead_below_) return absl::OkStatus();
  if (command.below() > state_.next_migration_id_) {
    return Refuse(absl::StatusCode::kInvalidArgument, v1::ErrorDetail::UNKNOWN,
                  StrCat("no move has reached id ", command.below()));
  }
  const auto end = state_.migrations_.lower_bound(command.below());
  // A move has ended when both shards have confirmed its outcome. Only then is its record no longer needed.
  for (auto record = state_.migrations_.begin(); record != end; ++record) {
    if (!migration::IsEnded(migration::StageOf(record->second))) {
      return RefuseMigration(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::MIGRATION_CONFLICT, record->second,
                             StrCat("move ", record->first, " has not ended"));
    }
  }
  for (const auto& [id, entry] : state_.collections_) {
    if (entry.record.replaces() != 0 && entry.record.state() == v1::Collection::CREATING &&
        entry.record.replacement_move() < command.below()) {
      return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                    StrCat(entry.record.name(), " is being sharded"));
    }
  }
  if (!state_.lost_chunks_.empty() && state_.lost_chunks_.begin()->first < command.below())
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN, "a lost chunk is being replaced");
  Change();
  for (auto record = state_.migrations_.begin(); record != end; ++record) Tell(record->second);
  state_.migrations_.erase(state_.migrations_.begin(), end);
  state_.dead_below_ = command.below();
  return absl::OkStatus();
}

}  // namespace terrane::metadata
