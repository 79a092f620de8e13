// VERIFYING. Both shards compare what is on their disks. Then the move waits until the switch fits into its budget.
#include <algorithm>
#include <cmath>

#include "common/base/strings.h"
#include "common/limits/transaction_limits.h"
#include "migration/stage_steps.h"

namespace terrane::migration {

using std::chrono::milliseconds;

namespace {

// A move is aborted if the verification still finds differences after this many restarts.
constexpr int kVerifyRestarts = 2;
// Older measurements are not used for a prediction.
constexpr MonotonicTime kFreshImport = milliseconds(100);
constexpr MonotonicTime kFreshCommit = std::chrono::seconds(5);
// Time between commits that only measure how long a commit takes and publish why the move waits.
constexpr MonotonicTime kMeasureInterval = milliseconds(500);
// For a way back that waits for a wish: between two questions to the standby, and between two moves of the pin.
constexpr milliseconds kStandbyInterval(1000);
constexpr MonotonicTime kPinInterval = std::chrono::seconds(10);
constexpr milliseconds kUsualInterval(100);
constexpr MonotonicTime kFreshLocks = milliseconds(500);

std::string ToMs(Milliseconds time) {
  return StrCat(static_cast<int64_t>(std::ceil(time.count())), " ms");
}

v1::MigrationFigures VerifiedFigures(const StageContext& context) {
  v1::MigrationFigures figures = context.record.figures();
  const v1::VerifyStatus& verify = *context.seen.verify;
  figures.set_verified_documents(verify.documents());
  figures.set_repaired_ranges(verify.repaired_size());
  *figures.mutable_damaged() = verify.repaired();
  if (context.seen.import && context.seen.import->has_mirror())
    *figures.mutable_mirror() = context.seen.import->mirror();
  return figures;
}

// Publishes why the move waits. That takes a commit, so it also measures one.
void Publish(StageContext& context, std::string why, bool measure) {
  context.Wait(why);
  const auto& seen = context.seen;
  const MonotonicTime since = seen.now - seen.metadata_commit_at;
  const bool due = !seen.metadata_commit || since >= kMeasureInterval;
  if (!due) return context.WakeAt(seen.metadata_commit_at + kMeasureInterval);
  if (!measure && context.record.reason() == why) return;
  v1::Migration update;
  update.set_reason(std::move(why));
  *update.mutable_figures() = VerifiedFigures(context);
  context.Advance(Stage::kVerifying, std::move(update));
}

// Logged steps were measured while the move was prepared, perhaps during an election. Sending both steps again changes
// nothing but the measurement. Without it, a move that was unlucky once would wait forever.
void MeasureSteps(StageContext& context) {
  const v1::Migration& record = context.record;
  context.Poll(StepKind::kPin, record.source(), context.PinRequest(), kMeasureInterval);
  context.Poll(StepKind::kPrepare, record.target(), context.PrepareRequest(record.pin()), kMeasureInterval);
}

// Says which index has this state in the collection, and has failed on the target. Empty: none.
std::string LostIndex(const MoveContext& collection, const v1::IndexesStatus& target, v1::Index::State state) {
  for (const v1::CopyIndex& built : target.indexes()) {
    const auto wanted = std::ranges::find(collection.indexes, built.definition().id(), &v1::Index::id);
    if (built.state() == v1::CopyIndex::FAILED && wanted != collection.indexes.end() && wanted->state() == state)
      return StrCat("the target cannot build the index ", wanted->name(), ": ", built.problem());
  }
  return "";
}

// Whether the target's copy has the indexes and the write gate that the collection has now. Gives them to it, and waits until they are built.
// The commit compares the revision, so no index that was created meanwhile can be missing after the switch.
bool HasIndexes(StageContext& context) {
  const v1::Migration& record = context.record;
  const MoveContext& collection = context.seen.context;
  const bool changed = record.schema_revision() != collection.schema_revision;
  const bool has_schema =
      !collection.indexes.empty() || collection.write_gate || collection.options || collection.name_revision != 0;
  // A standby may have an index that was dropped while it was the source.
  if (!changed && !has_schema && record.reverses() == 0) return true;
  const auto& told = context.seen.indexes;
  if (told && told->settled() && told->schema_revision() >= collection.schema_revision) {
    if (const std::string problem = LostIndex(collection, *told, v1::Index::READY); !problem.empty()) {
      context.EndAttempt(/*abort=*/true, problem);
      return false;
    }
    // The cause may be the target's alone, such as a full disk. The build on the owners will tell.
    if (const std::string problem = LostIndex(collection, *told, v1::Index::BUILDING); !problem.empty()) {
      context.Wait(StrCat("waits until the build has ended on the other shards; ", problem));
      return false;
    }
    if (!changed) return true;
    v1::Migration update;
    update.set_schema_revision(collection.schema_revision);
    context.Advance(Stage::kVerifying, std::move(update));
    return false;
  }
  std::string doing = "the target builds the indexes";
  if (told && told->documents() > 0)
    StrAppend(&doing, ": ", told->documents_added(), " of ", told->documents(), " documents");
  if (told && !told->waiting().empty()) StrAppend(&doing, "; ", told->waiting());
  context.Wait(std::move(doing));
  context.Poll(StepKind::kSetIndexes, record.target(), context.IndexesRequest(),
               context.PollInterval(milliseconds(2), milliseconds(200)));
  return false;
}

bool MirrorTimeIsOver(const StageContext& context) {
  const Observations& seen = context.seen;
  return seen.mirror_began && seen.now - *seen.mirror_began >= milliseconds(context.record.mirror_ms());
}

// Whether the target has repeated the source's reads for as long as the move asks.
bool HasMirrored(StageContext& context) {
  const Observations& seen = context.seen;
  if (context.record.mirror_ms() == 0) return true;
  const v1::MirrorFigures mirror = seen.import ? seen.import->mirror() : v1::MirrorFigures();
  if (mirror.differences() > 0) {
    context.EndAttempt(/*abort=*/true, StrCat(mirror.differences(), " of ", mirror.reads(),
                                              " mirrored reads had another answer on the target"));
    return false;
  }
  if (MirrorTimeIsOver(context)) return true;
  context.Wait(StrCat("the target repeats the reads of applications; ", mirror.reads(), " so far had equal answers"));
  return false;
}

void WaitForWish(StageContext& context) {
  const auto& import = context.seen.import;
  const std::string& remark = context.seen.verify->error();
  context.Wait(import && !import->error().empty()
                   ? StrCat("the old copy lags behind: ", import->error())
                   : StrCat("the old copy is verified and follows the new owner", remark.empty() ? "" : "; ", remark));
}

// F is refused while the chunk has a lock. The move waits for an old one here, where that does not use up an attempt.
bool HasNoOldLock(StageContext& context) {
  const Observations& seen = context.seen;
  const StepState& pin = seen.step(StepKind::kPin);
  if (!seen.context.may_have_locks || IsRefusal(pin.error.code())) return true;
  const bool is_fresh = pin.answer && pin.error.ok() && seen.now - pin.last_end <= kFreshLocks;
  if (is_fresh && milliseconds(pin.answer->locked_ms()) < kOldLock) return true;
  if (is_fresh) {
    Publish(context, "a transaction has locked a document of the chunk, and the source does not know its outcome yet",
            /*measure=*/false);
  } else {
    context.Wait("asks the source for the locks of transactions");
  }
  context.Poll(StepKind::kPin, context.record.source(), context.PinRequest(), kOldLock);
  return false;
}

void PlanSwitch(StageContext& context) {
  const v1::Migration& record = context.record;
  const Observations& seen = context.seen;
  if (!seen.import || seen.import_at < seen.stage_seen || seen.now - seen.import_at > kFreshImport) {
    return context.Wait("asks the target how far it lags behind");
  }
  if (!context.LagIsMeasured()) return context.WaitForLag();
  if (!seen.metadata_commit || seen.now - seen.metadata_commit_at > kFreshCommit) {
    return Publish(context, "measures a commit of the metadata service", /*measure=*/true);
  }
  const Milliseconds budget(static_cast<double>(record.max_pause_ms()));
  if (*seen.metadata_commit >= budget / 10) {
    return Publish(context,
                   StrCat("the metadata service's last commit took ", ToMs(*seen.metadata_commit),
                          ", which is not below a tenth of the allowed pause (", ToMs(budget), ")"),
                   /*measure=*/true);
  }
  const Milliseconds predicted = PredictPause(context.Costs());
  if (predicted > budget) {
    MeasureSteps(context);
    return Publish(context,
                   StrCat("the predicted pause (", ToMs(predicted), ") is above the allowed one (", ToMs(budget),
                          "): the target lacks ", seen.import->lag_entries(), " entries and applies ",
                          static_cast<int64_t>(seen.import->apply_entries_per_s()), "/s"),
                   /*measure=*/false);
  }
  if (!HasNoOldLock(context)) return;
  v1::Migration update;
  update.set_fence_deadline_ms(seen.wall.count() + record.max_pause_ms());
  *update.mutable_figures() = VerifiedFigures(context);
  update.mutable_figures()->set_predicted_pause_ms(predicted.count());
  context.Advance(Stage::kFencing, std::move(update));
}

}  // namespace

void PlanVerifying(StageContext& context) {
  const v1::Migration& record = context.record;
  const Observations& seen = context.seen;
  std::string why;
  if (context.RefusedForGood(StepKind::kVerify, &why) || context.RefusedForGood(StepKind::kImport, &why)) {
    return context.EndAttempt(/*abort=*/true, why);
  }
  const bool has_indexes = HasIndexes(context);
  if (has_indexes) context.Wait("both sides hash what is on their disks");
  // This request also makes a new leader of the target continue to apply the oplog.
  const bool waits = WaitsForWish(record);
  v1::ImportStep import = context.ImportRequest();
  import.set_mirror(record.mirror_ms() > 0 && has_indexes && seen.verify && seen.verify->equal() &&
                    !MirrorTimeIsOver(context));
  // Questions take CPU time from the work. So only the answer that is needed next is asked for often.
  const bool is_compared = has_indexes && seen.verify && seen.verify->done();
  context.Poll(
      StepKind::kImport, record.target(), std::move(import),
      context.PollInterval(is_compared ? milliseconds(5) : kUsualInterval, waits ? kStandbyInterval : kUsualInterval));
  if (waits) context.Poll(StepKind::kPin, record.source(), context.PinRequest(), kPinInterval);
  if (seen.verify && seen.verify->done()) {
    if (seen.verify->equal() && waits) return has_indexes ? WaitForWish(context) : void();
    if (seen.verify->equal()) return has_indexes && HasMirrored(context) ? PlanSwitch(context) : void();
    if (seen.verify_restarts >= kVerifyRestarts) {
      return context.EndAttempt(/*abort=*/true, StrCat(kCopiesDiffer, ", even after ", seen.verify->repaired_size(),
                                                       " ranges were copied again",
                                                       seen.verify->error().empty() ? "" : ": ", seen.verify->error()));
    }
  } else if (seen.verify && !seen.verify->error().empty()) {
    context.Wait(StrCat("the verification continues; last error: ", seen.verify->error()));
  }
  v1::VerifyStep step;
  *step.mutable_move() = context.Ref();
  step.set_copy_id(record.target_copy());
  for (const std::string& endpoint : seen.context.source_endpoints) step.add_source_endpoints(endpoint);
  step.set_restart(seen.verify && seen.verify->done() && !seen.verify->equal());
  context.Poll(StepKind::kVerify, record.target(), std::move(step),
               context.PollInterval(has_indexes ? milliseconds(2) : kUsualInterval, kUsualInterval));
}

}  // namespace terrane::migration
