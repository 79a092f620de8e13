#include "tools/cutover/mysql/rounds.h"

#include <algorithm>
#include <utility>

#include "tools/cutover/mysql/catalog.h"

namespace terrane::cutover {
namespace {

using Step = Progress::Step;

// Of each round, so that changes wait at most about this long.
constexpr std::chrono::milliseconds kTimeForPasses(250);
// Of each round after the switch, so that the token is stored now and then.
constexpr std::chrono::seconds kTimeForFeed(2);
constexpr std::chrono::seconds kBetweenRetries(1), kBetweenNotesOfCopied(1);
// A tool that dies may have counted the marker on by this much without storing it.
constexpr int64_t kMostUnstoredNumbers = 1'000'000;

}  // namespace

Rounds::Rounds(Sides sides, const relational::Mapping& mapping, Marker* marker, State* state, Tell tell)
    : sides_(sides),
      mapping_(mapping),
      marker_(*marker),
      state_(*state),
      tell_(std::move(tell)),
      feed_(sides, mapping.database),
      to_terrane_(sides, state,
                  {.changed = [this](size_t collection, document::ValueView id) { feed_.Expect(collection, id); }}),
      to_mysql_(sides, marker, state),
      forgives_lost_token_(state->stopped && state->CopiesToTerrane()) {}

void Rounds::RedoAll(const std::string& why) {
  for (auto& [name, progress] : state_.collections) progress.Redo(why);
}

void Rounds::TellOnce(const std::string& text) {
  if (told_.insert(text).second) tell_(text);
}

absl::Status Rounds::Prepare() {
  const std::vector<relational::Shape>& shapes = sides_.model.shapes;
  for (auto entry = state_.collections.begin(); entry != state_.collections.end();) {
    const bool is_mapped =
        std::any_of(shapes.begin(), shapes.end(), [&](const auto& shape) { return shape.collection == entry->first; });
    entry = is_mapped ? std::next(entry) : state_.collections.erase(entry);
  }
  TERRANE_ASSIGN_OR_RETURN(auto ids, CollectionIds(sides_.terrane, sides_.model));
  for (size_t i = 0; i < shapes.size(); ++i) {
    const auto id = ids.find(shapes[i].collection);
    TERRANE_RETURN_IF_ERROR(PrepareCollection(i, id == ids.end() ? std::nullopt : std::optional(id->second)));
  }
  TERRANE_ASSIGN_OR_RETURN(ids, CollectionIds(sides_.terrane, sides_.model));
  for (size_t i = 0; i < shapes.size(); ++i) ProgressOf(i).collection_id = ids[shapes[i].collection];
  return absl::OkStatus();
}

absl::Status Rounds::PrepareCollection(size_t collection, std::optional<int64_t> id) {
  const relational::Shape& shape = sides_.model.shapes[collection];
  const bool is_known = state_.collections.contains(shape.collection) && id == ProgressOf(collection).collection_id;
  if (!is_known && !state_.CopiesToTerrane())
    return FailedPrecondition(shape.collection,
                              " is not the collection that was switched. The tool copies nothing to MySQL");
  if (!is_known) {
    TERRANE_RETURN_IF_ERROR(EnsureCollection(sides_.terrane, shape.collection));
    TERRANE_ASSIGN_OR_RETURN(const std::optional<std::string> any, sides_.terrane.FindOne(shape.collection, ""));
    if (any)
      return FailedPrecondition(shape.collection,
                                " has documents from elsewhere. Drop it, or name another collection in the mapping");
  }
  Progress& progress = ProgressOf(collection);
  if (!state_.CopiesToTerrane()) return absl::OkStatus();
  if (progress.step != Step::kDocuments) progress.estimate = shape.root.table.estimated_rows;
  if (is_known && progress.fingerprint == shape.Fingerprint()) return absl::OkStatus();
  const std::string why = is_known ? "the mapping or the columns of a table have changed" : "first copy";
  if (!is_known) progress = {.estimate = shape.root.table.estimated_rows};
  progress.Restart(why);
  progress.fingerprint = shape.Fingerprint();
  progress.indexed = false;
  for (const size_t follower : sides_.model.WithFollowers(collection)) {
    if (state_.collections.contains(sides_.model.shapes[follower].collection)) ProgressOf(follower).Redo(why);
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> Rounds::Run() {
  const WallTime start = Clock::System()->Wall();
  if (state_.token.empty()) {
    if (state_.rounds > 0) RedoAll("the tool has no position in Terrane's changes");
    TERRANE_RETURN_IF_ERROR(feed_.ReadPage(copier(), &state_.token).status());
  }
  if (state_.CopiesToTerrane()) {
    if (!log_) {
      log_.emplace(sides_, mapping_, &marker_, &to_terrane_, &state_, [this] { return ReadFeed().status(); });
      for (size_t i = 0; i < sides_.model.shapes.size(); ++i) {
        const auto started =
            EnsureIndexes(sides_.terrane, sides_.model.shapes[i].collection, sides_.model.CascadeIndexes(i), tell_);
        if (!absl::IsAlreadyExists(started.status())) TERRANE_RETURN_IF_ERROR(started.status());
      }
    }
    TERRANE_RETURN_IF_ERROR(log_->CatchUp());
    TERRANE_RETURN_IF_ERROR(CheckModelAfterRerun());
  } else {
    log_.reset();
    TERRANE_RETURN_IF_ERROR(CheckMysqlAfterSwitch());
  }
  TERRANE_RETURN_IF_ERROR(StepPasses());
  TERRANE_ASSIGN_OR_RETURN(const bool is_complete, ReadFeed());
  TERRANE_RETURN_IF_ERROR(RetryProblems());
  TERRANE_RETURN_IF_ERROR(BuildIndexes());
  TellOfPasses();
  if (is_complete) {
    state_.equal_ms = start.count();
    ++state_.rounds;
  }
  return is_complete;
}

// The tool ignores statements of the log that only add indexes, so the model may lack some.
absl::Status Rounds::CheckModelAfterRerun() {
  if (std::exchange(model_checked_for_, state_.answered) == state_.answered) return absl::OkStatus();
  const bool builds_indexes =
      std::ranges::any_of(state_.collections, [](const auto& entry) { return !entry.second.indexed; });
  return builds_indexes ? CheckModel(sides_.mysql, mapping_, sides_.model) : absl::OkStatus();
}

absl::StatusOr<bool> Rounds::ReadFeed() {
  const MonotonicTime end = Clock::System()->Now() + kTimeForFeed;
  while (true) {
    const absl::StatusOr<bool> more = feed_.ReadPage(copier(), &state_.token);
    if (absl::IsOutOfRange(more.status())) {
      // Before the switch, only a late write could have been missed. A tool that was stopped has left none.
      if (!forgives_lost_token_) RedoAll(StrCat("Terrane no longer has its changes: ", MessageOf(more.status())));
      feed_.Forget();
      state_.token.clear();
      continue;
    }
    TERRANE_RETURN_IF_ERROR(more.status());
    forgives_lost_token_ = false;
    if (!*more) return true;
    TERRANE_RETURN_IF_ERROR(sides_.mysql.CheckAlive());
    if (!state_.CopiesToTerrane() && Clock::System()->Now() >= end) return false;
  }
}

absl::Status Rounds::CheckMysqlAfterSwitch() {
  TERRANE_ASSIGN_OR_RETURN(const Marker::Rows rows, marker_.Read());
  if (rows.closed_by == 0) return Aborted("MySQL's gate is open, as after a failover. The tool closes it again");
  if (rows.number < state_.number || rows.number - state_.number > kMostUnstoredNumbers)
    RedoAll("MySQL has lost writes of the tool: it was restored, or is another server");
  state_.number = rows.number;
  TERRANE_RETURN_IF_ERROR(CheckModelAfterSwitch());
  if (state_.CopiedBackMs() == 0 || Clock::System()->Now() < next_note_) return absl::OkStatus();
  next_note_ = Clock::System()->Now() + kBetweenNotesOfCopied;
  return marker_.WriteCopied({state_.id, state_.CopiedBackMs()});
}

// The tool then reads no log, so nothing else tells it that a table has changed.
absl::Status Rounds::CheckModelAfterSwitch() {
  constexpr int kPausePerCheck = 20;  // with many tables, a check takes long
  const MonotonicTime start = Clock::System()->Now();
  // While applications wait, only a refused document is worth the time.
  if (state_.IsClosed() ? state_.FirstProblem().empty() : start < next_model_check_) return absl::OkStatus();
  TERRANE_RETURN_IF_ERROR(CheckModel(sides_.mysql, mapping_, sides_.model));
  next_model_check_ = start + kBetweenRetries + kPausePerCheck * (Clock::System()->Now() - start);
  return absl::OkStatus();
}

absl::Status Rounds::RetryProblems() {
  if (!state_.IsClosed() && Clock::System()->Now() < next_retry_) return absl::OkStatus();
  for (size_t i = 0; i < sides_.model.shapes.size(); ++i) {
    Progress& progress = ProgressOf(i);
    Ids ids;
    for (const auto& [key, problem] : progress.problems) ids.push_back(problem.id);
    TERRANE_RETURN_IF_ERROR(copier().Sync(i, ids));
    if (!ids.empty()) next_retry_ = Clock::System()->Now() + kBetweenRetries;
    if (progress.more_problems && progress.problems.size() < Progress::kMostProblems / 2)
      progress.Redo("there were more problem rows than the tool remembers");
  }
  return absl::OkStatus();
}

// All rows come before all documents, so that a cascade finds a document for each row that it passes.
absl::Status Rounds::StepPasses() {
  TellOfPasses();
  const MonotonicTime start = Clock::System()->Now();
  size_t rows = 0;
  while (state_.HasPasses() && Clock::System()->Now() - start < kTimeForPasses) {
    size_t next = 0;
    for (size_t i = 1; i < sides_.model.shapes.size(); ++i)
      next = ProgressOf(i).step < ProgressOf(next).step ? i : next;
    Progress& progress = ProgressOf(next);
    const bool reads_rows = progress.step == Step::kRows;
    TERRANE_ASSIGN_OR_RETURN(const size_t count, StepOfPass(sides_, next, copier(), &progress));
    rows += reads_rows ? count : 0;
    if (progress.step == Step::kDone && progress.again) progress.Restart(progress.reason);
  }
  const std::chrono::duration<double> time =
      Clock::System()->Now() - std::exchange(last_passes_, Clock::System()->Now());
  if (rows >= kBatchIds) {
    const auto rate = static_cast<int64_t>(static_cast<double>(rows) / time.count());
    state_.rows_per_second = state_.rows_per_second == 0 ? rate : (7 * state_.rows_per_second + rate) / 8;
  }
  return absl::OkStatus();
}

absl::Status Rounds::BuildIndexes() {
  if (state_.phase != Phase::kFollowing) return absl::OkStatus();
  state_.obstacles.clear();
  for (size_t i = 0; i < sides_.model.shapes.size(); ++i) {
    TERRANE_RETURN_IF_ERROR(BuildIndexesOf(i));
    const std::string problem = failed_builds_.LastingProblem(sides_.model.shapes[i].collection);
    if (!problem.empty())
      state_.obstacles.push_back(StrCat(problem, ". To mend it: correct the row, or the mapping. ", kWhenBuiltAgain));
  }
  return absl::OkStatus();
}

absl::Status Rounds::BuildIndexesOf(size_t collection) {
  const std::string& name = sides_.model.shapes[collection].collection;
  Progress& progress = ProgressOf(collection);
  if (progress.indexed || (progress.step != Step::kDone && progress.reason == "first copy") ||
      !failed_builds_.TakeTurn(name, Clock::System()->Now()))
    return absl::OkStatus();
  const absl::StatusOr<bool> ready = EnsureIndexes(sides_.terrane, name, sides_.model.TableIndexes(collection),
                                                   [this](const std::string& text) { TellOnce(text); });
  if (absl::IsAlreadyExists(ready.status())) {
    tell_(StrCat(MessageOf(ready.status()), ". The tool builds it again"));
    failed_builds_.Add(name, MessageOf(ready.status()), /*may_pass=*/true, Clock::System()->Now());
    return absl::OkStatus();
  }
  TERRANE_ASSIGN_OR_RETURN(progress.indexed, ready);
  if (progress.indexed) failed_builds_.Forget(name);
  return absl::OkStatus();
}

void Rounds::TellOfPasses() {
  for (const auto& [name, progress] : state_.collections) {
    std::string& told = told_passes_[name];
    const std::string reason = progress.step == Step::kDone ? "" : progress.reason;
    if (std::exchange(told, reason) == reason) continue;
    tell_(reason.empty() ? StrCat(name, ": ", progress.rows, " rows done")
                         : StrCat(name, ": reading all rows (", reason, ")"));
  }
}

}  // namespace terrane::cutover
