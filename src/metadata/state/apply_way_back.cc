// The reversible window (docs/internals/move-protocol.md). The way back is a move of its own, and the reversible move only shows what
// that one is doing.
#include "metadata/state/transition.h"
#include "migration/next_step.h"

namespace terrane::metadata {

using migration::Stage;

namespace {

// Each one makes the record longer.
constexpr uint32_t kMostAttemptsForRehearsals = 100;

}  // namespace

void Transition::OpenWindow(v1::Migration* record) {
  if (record->reversible_ms() <= 0 || state_.IsRemoved(record->source()) || state_.IsRemoved(record->target())) return;
  const State::CollectionEntry* const collection = state_.FindCollection(CollectionId(record->collection_id()));
  v1::Chunk* const chunk = FindExact(record->collection_id(), record->range());
  if (collection == nullptr || collection->record.state() != v1::Collection::READY || chunk == nullptr ||
      chunk->migration_id() != record->id())
    return;
  AddWayBack(record, chunk);
}

void Transition::AddWayBack(v1::Migration* record, v1::Chunk* chunk) {
  const uint64_t id = state_.next_migration_id_++;
  record->set_way_back(id);
  record->set_reversible_until_ms(now_ms_ + record->reversible_ms());
  v1::Migration& back = state_.migrations_[id];
  back.set_id(id);
  back.set_reverses(record->id());
  back.set_job(record->job());
  back.set_reversible_until_ms(record->reversible_until_ms());
  back.set_collection_id(record->collection_id());
  *back.mutable_range() = record->range();
  back.set_source(record->target());
  back.set_target(record->source());
  back.set_source_copy(record->target_copy());
  back.set_target_copy(record->source_copy());
  back.set_attempt(1);
  back.set_first_attempt(1);
  back.set_token(chunk->token());
  // The old copy has the indexes of that time.
  back.set_schema_revision(record->schema_revision());
  back.set_max_pause_ms(record->max_pause_ms());
  back.set_pin(record->complete());
  back.set_created_ms(now_ms_);
  EnterStage(&back, Stage::kPlanned);
  chunk->set_migration_id(id);
  Tell(back);
}

void Transition::FollowWayBack(const v1::Migration& back) {
  v1::Migration* const record = back.reverses() == 0 ? nullptr : FindMigration(back.reverses());
  if (record == nullptr) return;
  const Stage before = migration::StageOf(*record);
  if (before != Stage::kReversible && before != Stage::kRollingBack) return;
  if (back.has_rehearsal()) *record->mutable_rehearsal() = back.rehearsal();
  const Stage stage = migration::StageOf(back);
  const bool closed = !back.forced() && (stage == Stage::kAborting || stage == Stage::kAborted);
  const Stage now = !closed && back.wish() == v1::Migration::ROLLBACK ? Stage::kRollingBack : Stage::kReversible;
  if (now != before) EnterStage(record, now);
  if (closed) {
    record->set_reason(back.reason());
    EnterStage(record, Stage::kCleaning);
  } else if (stage == Stage::kCleaning || back.chunk_freed()) {
    EnterStage(record, Stage::kRolledBack);
  }
  Tell(*record);
}

void Transition::SettleWish(v1::Migration* back, const v1::MetadataCommand::EndAttempt& command) {
  if (command.has_rehearsal()) *back->mutable_rehearsal() = command.rehearsal();
  // A rollback may have been asked for during the rehearsal.
  const bool over = command.has_rehearsal() ? back->wish() == v1::Migration::REHEARSAL
                                            : migration::TriesOf(*back) >= migration::kMaxAttempts;
  if (over) back->clear_wish();
  if (over || command.has_rehearsal()) back->set_first_attempt(back->attempt() + 1);
}

absl::Status Transition::Apply(const v1::MetadataCommand::WishWayBack& command) {
  const v1::Migration* const record = FindMigration(command.id());
  if (record == nullptr)
    return Refuse(absl::StatusCode::kNotFound, v1::ErrorDetail::NO_SUCH_MIGRATION, StrCat("no move ", command.id()));
  const auto refuse = [&](std::string_view why) {
    return RefuseMigration(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN, *record,
                           StrCat("move ", record->id(), " ", why));
  };
  if (record->reverses() != 0) return refuse(StrCat("is the way back of move ", record->reverses(), "; name that one"));
  if (record->reversible_ms() == 0)
    return refuse(StrCat("was not begun as reversible; ", migration::BeforeCommit(migration::StageOf(*record))
                                                              ? "it can still be aborted"
                                                              : "the chunk can be moved back instead"));
  v1::Migration* const back = FindMigration(record->way_back());
  if (back == nullptr)
    return refuse(StrCat("is ", migration::NameOf(migration::StageOf(*record)), ", and has no open window"));
  const Stage stage = migration::StageOf(*back);
  const bool closed = stage == Stage::kAborting || stage == Stage::kAborted || back->abort_requested();
  const bool gone_back = !closed && !migration::BeforeCommit(stage);
  const v1::Migration::Wish wish = command.wish();
  if (back->forced()) return refuse("was rolled back by force");
  if (closed && wish != v1::Migration::NO_WISH) return refuse(StrCat("can no longer be taken back: ", back->reason()));
  if (gone_back && wish != v1::Migration::ROLLBACK) return refuse("was rolled back");
  if (!closed && wish != v1::Migration::ROLLBACK && back->wish() == v1::Migration::ROLLBACK)
    return refuse("is being rolled back");
  if (wish == v1::Migration::REHEARSAL && back->attempt() > kMostAttemptsForRehearsals)
    return refuse("was rehearsed too often");
  if (!closed && !gone_back && (wish == v1::Migration::NO_WISH || wish != back->wish())) {
    Change();
    if (wish == v1::Migration::NO_WISH) {
      back->set_abort_requested(true);
      back->set_reason("the window was closed on request");
    } else {
      back->set_wish(wish);
      back->set_first_attempt(back->attempt());
      FollowWayBack(*back);
    }
    Tell(*back);
  }
  Answer(*back);
  return absl::OkStatus();
}

}  // namespace terrane::metadata
