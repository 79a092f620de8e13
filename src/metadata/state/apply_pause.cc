// The command that pauses and resumes a move. A paused move keeps its stage, which is never FENCING.
#include "metadata/state/transition.h"

namespace terrane::metadata {

absl::Status Transition::SetPaused(v1::Migration* record, bool paused) {
  if (record->paused() == paused || !migration::BeforeCommit(migration::StageOf(*record))) return absl::OkStatus();
  if (record->stage() == v1::Migration::FENCING) {
    v1::MetadataCommand::EndAttempt end;
    end.set_id(record->id());
    end.set_attempt(record->attempt());
    end.set_why("the move was paused");
    TERRANE_RETURN_IF_ERROR(Apply(end));
    record->set_paused_attempts(record->paused_attempts() + 1);
  }
  Change();
  record->set_paused(paused);
  record->set_stage_since_ms(now_ms_);
  if (!record->abort_requested()) record->clear_reason();
  Tell(*record);
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::PauseMigration& command) {
  v1::Migration* const record = FindMigration(command.id());
  if (record == nullptr) {
    return Refuse(absl::StatusCode::kNotFound, v1::ErrorDetail::NO_SUCH_MIGRATION, StrCat("no move ", command.id()));
  }
  const auto refuse = [&](std::string_view what) {
    return RefuseMigration(
        absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN, *record,
        StrCat("move ", command.id(), " is ", what, ", so it cannot be ", command.resume() ? "resumed" : "paused"));
  };
  const migration::Stage stage = migration::StageOf(*record);
  if (!migration::BeforeCommit(stage)) return refuse(migration::NameOf(stage));
  if (record->abort_requested()) return refuse("being aborted");
  if (record->reverses() != 0) return refuse(StrCat("the way back of move ", record->reverses()));
  TERRANE_RETURN_IF_ERROR(SetPaused(record, !command.resume()));
  // The moves of a merge or batch wait for each other, and share the build of their indexes.
  if (v1::Migration* const partner = FindMigration(record->partner()))
    TERRANE_RETURN_IF_ERROR(SetPaused(partner, !command.resume()));
  for (v1::Migration* const other : MovesOfBatch(*record)) TERRANE_RETURN_IF_ERROR(SetPaused(other, !command.resume()));
  Answer(*record);
  return absl::OkStatus();
}

}  // namespace terrane::metadata
