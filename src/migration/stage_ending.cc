// COMMITTED to DONE, and ABORTING to ABORTED. The outcome is in the record. Both shards are told until they confirm it,
// however long that takes. Nothing is given up or undone here.
#include <algorithm>

#include "common/base/strings.h"
#include "migration/stage_steps.h"

namespace terrane::migration {

using std::chrono::milliseconds;

namespace {

constexpr milliseconds kEndingTimeout(5000);

v1::DropCopyStep DropRequest(const StageContext& context, uint32_t copy) {
  v1::DropCopyStep step;
  step.mutable_entry()->set_collection_id(context.record.collection_id());
  step.mutable_entry()->set_copy_id(copy);
  *step.mutable_entry()->mutable_range() = context.record.range();
  *step.mutable_entry()->mutable_move() = context.Ref();
  return step;
}

double MsBetween(const std::optional<MonotonicTime>& from, const std::optional<MonotonicTime>& to) {
  return from && to ? Milliseconds(*to - *from).count() : 0;
}

// Sets how long writes and reads were held. A coordinator that saw the whole switch has measured both. Another one only
// knows an upper bound. The switch cannot have begun before the record entered FENCING, when the fence deadline was
// set, and it ended before this coordinator saw the commit. These times come from wall clocks, perhaps of two machines.
// If they make no sense, the pauses stay 0: unknown.
void SetPauses(const StageContext& context, v1::MigrationFigures* figures) {
  const v1::Migration& record = context.record;
  const Observations& seen = context.seen;
  if (!seen.commit_seen) return;
  const double writes = MsBetween(seen.fence_sent, seen.commit_seen);
  const double reads = MsBetween(seen.read_fence_sent, seen.commit_seen);
  if (seen.began_switch && seen.fence_sent && seen.read_fence_sent) {
    figures->set_write_pause_ms(writes);
    figures->set_read_pause_ms(reads);
    figures->set_fence_ms(MsBetween(seen.fence_sent, seen.fence_answered));
    figures->set_complete_ms(MsBetween(seen.fence_answered, seen.switch_answered));
    figures->set_commit_ms(std::max(0.0, MsBetween(seen.switch_answered, seen.commit_seen)));
    return;
  }
  figures->set_pauses_are_bounds(true);
  if (record.fence_deadline_ms() == 0) return;
  const double since_commit = Milliseconds(seen.now - *seen.commit_seen).count();
  const double entered_ms = static_cast<double>(record.fence_deadline_ms() - record.max_pause_ms());
  // Add 1 ms, because both clocks are read in whole milliseconds.
  const double bound = static_cast<double>(seen.wall.count()) + 1 - since_commit - entered_ms;
  // If the bound is less than what this coordinator measured, a wall clock was set back.
  if (bound <= 0 || bound < writes) return;
  figures->set_write_pause_ms(bound);
  figures->set_read_pause_ms(bound);
}

// The owner has confirmed the outcome. The other shard is still told, but the chunk need not wait for it forever.
void FreeChunkIfGone(StageContext& context, const std::optional<MonotonicTime>& silent_since,
                     const std::string& shard) {
  if (context.record.chunk_freed() || !context.seen.context.may_free_chunk || !context.IsGone(silent_since)) return;
  v1::MetadataCommand command;
  command.mutable_free_chunk()->set_id(context.record.id());
  command.mutable_free_chunk()->set_stage(context.record.stage());
  command.mutable_free_chunk()->set_why(context.SilenceOf(shard));
  context.Propose(std::move(command));
}

// The old copy takes over as a LostChunk. The shard that has owned the chunk gets no lease until it has heard of that.
void PlanForced(StageContext& context) {
  const v1::Migration& record = context.record;
  context.Wait(StrCat("the rollback was forced, and shard ", record.source(), " is told when it returns"));
  v1::GiveUpStep step;
  *step.mutable_entry()->mutable_move() = context.Ref();
  step.mutable_entry()->set_collection_id(record.collection_id());
  step.mutable_entry()->set_copy_id(record.source_copy());
  *step.mutable_entry()->mutable_range() = record.range();
  if (context.Once(StepKind::kGiveUp, record.source(), std::move(step), kEndingTimeout) != nullptr)
    context.Advance(Stage::kAborted);
}

}  // namespace

void PlanCommitted(StageContext& context) {
  const v1::Migration& record = context.record;
  context.Wait("both shards are told of the new owner");
  v1::OwnStep own;
  *own.mutable_entry()->mutable_move() = context.Ref();
  own.mutable_entry()->set_copy_id(record.target_copy());
  own.mutable_entry()->set_token(record.token() + 1);
  const auto* owned = context.Once(StepKind::kOwn, record.target(), std::move(own), kEndingTimeout);
  // Release ends the attempt on its shard. A replica would then no longer notice that it lacks K.
  if (owned == nullptr && record.source() == record.target()) return;

  v1::ReleaseStep release;
  auto* entry = release.mutable_entry();
  *entry->mutable_move() = context.Ref();
  entry->set_collection_id(record.collection_id());
  *entry->mutable_range() = record.range();
  entry->set_copy_id(record.source_copy());
  auto* to = entry->mutable_to();
  to->set_collection_id(record.collection_id());
  *to->mutable_range() = record.range();
  to->set_copy_id(record.target_copy());
  to->set_token(record.token() + 1);
  to->set_shard(record.target());
  entry->set_complete(record.complete());
  const auto* released = context.Once(StepKind::kRelease, record.source(), std::move(release), kEndingTimeout);
  if (owned != nullptr && released == nullptr) FreeChunkIfGone(context, context.seen.source_silent, record.source());
  if (owned == nullptr || released == nullptr) return;

  v1::Migration update;
  auto* figures = update.mutable_figures();
  *figures = record.figures();
  SetPauses(context, figures);
  context.Advance(Stage::kReversible, std::move(update));
}

void PlanReversible(StageContext& context) {
  // Otherwise the metadata service ends this stage when the way back ends.
  if (context.record.way_back() == 0) context.Advance(Stage::kCleaning);
}

void PlanCleaning(StageContext& context) {
  const v1::Migration& record = context.record;
  context.Wait("the source removes its old copy");
  const auto* dropped =
      context.Once(StepKind::kDropSource, record.source(), DropRequest(context, record.source_copy()), kEndingTimeout);
  // Otherwise the end of the way back has ended the lease.
  if (record.leased() && record.reverses() == 0 && record.way_back() == 0 &&
      context.Once(StepKind::kEndAttemptTarget, record.target(),
                   context.EndAttemptRequest(record.attempt(), /*abort=*/true, /*source=*/false),
                   kEndingTimeout) == nullptr)
    return;
  if (dropped != nullptr) context.Advance(Stage::kDone);
}

void PlanAborting(StageContext& context) {
  const v1::Migration& record = context.record;
  if (record.forced()) return PlanForced(context);
  context.Wait(StrCat("both shards are told that the move is over: ", record.reason()));
  const auto* source =
      context.Once(StepKind::kEndAttemptSource, record.source(),
                   context.EndAttemptRequest(record.attempt(), /*abort=*/true, /*source=*/true), kEndingTimeout);
  const auto* target =
      context.Once(StepKind::kEndAttemptTarget, record.target(),
                   context.EndAttemptRequest(record.attempt(), /*abort=*/true, /*source=*/false), kEndingTimeout);
  if (source != nullptr) FreeChunkIfGone(context, context.seen.target_silent, record.target());
  if (source == nullptr || target == nullptr) return;
  const auto* dropped =
      context.Once(StepKind::kDropTarget, record.target(), DropRequest(context, record.target_copy()), kEndingTimeout);
  if (dropped != nullptr) context.Advance(Stage::kAborted);
}

}  // namespace terrane::migration
