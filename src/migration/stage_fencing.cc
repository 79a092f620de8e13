// FENCING. Writers wait during this stage, and in the end readers too. First the source fences writes (F). Then the
// target applies everything up to F and completes its copy (K). Once it has almost reached F, the source fences reads
// (G) at the same time. Then the target learns the source's time, and the move is committed. So only three syncs follow one
// another.
#include <algorithm>

#include "common/base/status.h"
#include "common/base/strings.h"
#include "migration/stage_steps.h"
#include "net/rpc/status.h"

namespace terrane::migration {

using std::chrono::milliseconds;

namespace {

// G is sent at the same time as K if the target will reach F within this time.
constexpr Milliseconds kNearFence(5);

milliseconds TimeLeft(const StageContext& context) {
  int64_t left = context.record.fence_deadline_ms() - context.seen.wall.count();
  return milliseconds(std::clamp<int64_t>(left, 1, context.record.max_pause_ms()));
}

bool TargetNearFence(const StageContext& context) {
  const Observations& seen = context.seen;
  if (seen.step(StepKind::kComplete).answer) return true;
  return context.LagIsMeasured() &&
         PredictDrain(seen.import->lag_entries(), seen.import->apply_entries_per_s()) <= kNearFence;
}

v1::MetadataCommand MakeCommit(const StageContext& context, const v1::StepResponse& fence,
                               const v1::StepResponse& read_fence, const v1::StepResponse& complete) {
  v1::MetadataCommand command;
  auto* commit = command.mutable_commit_migration();
  commit->set_id(context.record.id());
  commit->set_attempt(context.record.attempt());
  commit->set_fence(fence.position());
  commit->set_read_fence(read_fence.position());
  commit->set_complete(complete.position());
  commit->set_schema_revision(context.record.schema_revision());
  *commit->mutable_digest() = fence.digest();
  *commit->mutable_figures() = context.record.figures();
  *commit->mutable_figures()->mutable_source_digest() = fence.digest();
  *commit->mutable_figures()->mutable_target_digest() = complete.digest();
  return command;
}

v1::MetadataCommand EndRehearsal(const StageContext& context, const v1::StepResponse& complete) {
  const Observations& seen = context.seen;
  v1::MetadataCommand command;
  auto* end = command.mutable_end_attempt();
  end->set_id(context.record.id());
  end->set_attempt(context.record.attempt());
  end->set_why("it was a rehearsal");
  v1::Rehearsal* rehearsal = end->mutable_rehearsal();
  rehearsal->set_attempt(context.record.attempt());
  *rehearsal->mutable_digest() = complete.digest();
  if (seen.began_switch && seen.fence_sent && seen.switch_answered)
    rehearsal->set_write_pause_ms(
        (Milliseconds(*seen.switch_answered - *seen.fence_sent) + context.Costs().metadata_commit).count());
  return command;
}

}  // namespace

void PlanFencing(StageContext& context) {
  const v1::Migration& record = context.record;
  const Observations& seen = context.seen;
  // The target has refused K, because the digests differ. Equal counts would prove nothing (trap T29), so the move
  // ends, and the source continues to serve.
  if (seen.step(StepKind::kComplete).error.code() == absl::StatusCode::kDataLoss) {
    return context.EndAttempt(
        /*abort=*/true,
        StrCat(kCopiesDiffer, " at the fence: ", FromAbsl(seen.step(StepKind::kComplete).error.message())));
  }
  // The target would have to write earlier times than the source did. Let the writers continue at once.
  if (rpc::ReasonOf(seen.step(StepKind::kComplete).error) == v1::ErrorDetail::CLOCK_AHEAD) {
    return context.EndAttempt(/*abort=*/false, std::string(MessageOf(seen.step(StepKind::kComplete).error)));
  }
  if (seen.context.schema_revision != record.schema_revision()) {
    return context.EndAttempt(/*abort=*/false, "the collection's indexes have changed; the target needs them first");
  }
  // The commit was refused, so its outcome is known: the collection was changed or dropped.
  if (seen.propose_error.code() == absl::StatusCode::kFailedPrecondition) {
    return context.EndAttempt(/*abort=*/record.reverses() == 0,
                              StrCat("the switch was refused: ", FromAbsl(seen.propose_error.message())));
  }

  v1::FenceStep fence;
  *fence.mutable_entry()->mutable_move() = context.Ref();
  fence.mutable_entry()->set_collection_id(record.collection_id());
  *fence.mutable_entry()->mutable_range() = record.range();
  fence.mutable_entry()->set_copy_id(record.source_copy());
  fence.mutable_entry()->set_token(record.token());
  context.Wait("the source fences writes");
  const v1::StepResponse* f = context.Once(StepKind::kFence, record.source(), std::move(fence), TimeLeft(context));
  if (f == nullptr) return;

  if (seen.pause_at == "fencing.complete") return context.Wait("setting test.pause_at holds it after F");

  context.Wait("the target applies the last entries");
  v1::CompleteStep complete;
  *complete.mutable_move() = context.Ref();
  complete.set_copy_id(record.target_copy());
  complete.set_fence(f->position());
  *complete.mutable_digest() = f->digest();
  for (const std::string& endpoint : seen.context.source_endpoints) complete.add_source_endpoints(endpoint);
  complete.set_token(record.token());
  const v1::StepResponse* k = context.Once(StepKind::kComplete, record.target(), complete, TimeLeft(context));

  const v1::StepResponse* g = nullptr;
  if (TargetNearFence(context) && seen.pause_at != "fencing.read_fence") {
    v1::FenceReadsStep fence_reads;
    *fence_reads.mutable_entry()->mutable_move() = context.Ref();
    fence_reads.mutable_entry()->set_collection_id(record.collection_id());
    *fence_reads.mutable_entry()->mutable_range() = record.range();
    fence_reads.mutable_entry()->set_fence(f->position());
    g = context.Once(StepKind::kFenceReads, record.source(), std::move(fence_reads), TimeLeft(context));
  } else {
    context.Poll(StepKind::kImport, record.target(), context.ImportRequest(), milliseconds(2));
  }
  if (k == nullptr || g == nullptr) return;
  // K covers only the time of F, but the source has promised its readers until G that later writes get later times.
  if (g->time() != 0 && record.source() != record.target()) {
    context.Wait("the target takes over the source's time");
    complete.set_after_time(g->time());
    if (context.Once(StepKind::kPassTime, record.target(), std::move(complete), TimeLeft(context)) == nullptr) return;
  }
  if (seen.pause_at == "fencing.commit") return context.Wait("setting test.pause_at holds the commit");
  if (record.wish() == v1::Migration::REHEARSAL) return context.Propose(EndRehearsal(context, *k));
  context.Wait("the metadata service commits");
  context.Propose(MakeCommit(context, *f, *g, *k));
}

}  // namespace terrane::migration
