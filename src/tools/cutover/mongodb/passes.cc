#include "tools/cutover/mongodb/passes.h"

#include <future>

#include "tools/cutover/mongodb/series_copier.h"
#include "tools/cutover/side_by_side.h"

namespace terrane::cutover::mongodb {
namespace {

using PassStep = Progress::Step;

constexpr std::chrono::milliseconds kTurnOfPasses(1000), kBetweenProbes(50);
constexpr int64_t kLeastDocumentsInARange = 10'000, kRangesForAWorker = 4;
constexpr size_t kMostTasksInATurn = 256;

absl::StatusOr<Pace::Duration> TimeOfProbe(const Copier& copier) {
  const MonotonicTime start = Clock::System()->Now();
  TERRANE_RETURN_IF_ERROR(copier.origin.Probe(copier.from));
  return Clock::System()->Now() - start;
}

}  // namespace

// Workers change only `range` and what follows it.
struct Passes::Task {
  Copier copier;
  Progress* progress = nullptr;
  Range range;
  bool is_done = false;
  int64_t count = 0;
  Copier::Problems problems;
};

absl::Status Passes::Begin(const Copier& copier, Progress* progress) const {
  const bool reads_origin = progress->step == PassStep::kRows;
  if (reads_origin) {
    TERRANE_ASSIGN_OR_RETURN(progress->estimate, copier.origin.Estimate(copier.from));
  }
  const int64_t most = std::min(plan_.workers * kRangesForAWorker, progress->estimate / kLeastDocumentsInARange);
  TERRANE_ASSIGN_OR_RETURN(
      progress->ranges, reads_origin ? copier.origin.Split(copier.from, most) : copier.target.Split(copier.to, most));
  return absl::OkStatus();
}

absl::StatusOr<std::vector<Passes::Task>> Passes::Tasks() {
  std::vector<Task> tasks;
  for (auto& [name, progress] : state_.collections) {
    if (progress.step == PassStep::kDone || tasks.size() >= kMostTasksInATurn) continue;
    const std::optional<Copier> copier = find_(name);
    // A collection that gets its documents later also gets a new pass.
    if (!copier || copier->from.is_view()) {
      progress.step = PassStep::kDone;
      continue;
    }
    if (progress.ranges.empty()) TERRANE_RETURN_IF_ERROR(Begin(*copier, &progress));
    for (const Range& range : progress.ranges) tasks.push_back({*copier, &progress, range});
  }
  return tasks;
}

absl::Status Passes::WorkOnSeries(MonotonicTime end, Task* task) {
  Range& range = task->range;
  TimeSpan rest;
  if (range.from.type() == document::Type::kDate) rest.first = range.from.view().AsDateMs();
  if (range.until.type() == document::Type::kDate) rest.last = Later(range.until.view().AsDateMs(), -1);
  SeriesCopier::Outcome outcome;
  TERRANE_ASSIGN_OR_RETURN(task->is_done, SeriesCopier(task->copier).Equalize(&rest, end, &outcome));
  range.from = document::Value::Date(rest.first);
  task->count = outcome.count;
  task->problems = std::move(outcome.problems);
  return absl::OkStatus();
}

absl::Status Passes::Work(MonotonicTime end, Task* task) {
  const Copier& copier = task->copier;
  if (copier.from.is_time_series()) return WorkOnSeries(end, task);
  const bool reads_origin = task->progress->step == PassStep::kRows;
  // Only inserts in their order give a capped collection its order.
  if (copier.to.is_capped()) {
    Range all;
    const auto remove = [&](const DocumentViews& ids) { return copier.Delete(ids); };
    TERRANE_RETURN_IF_ERROR(copier.target.Scan(copier.to, Content::kIds, end, &all, remove).status());
  }
  const auto take = [&](const DocumentViews& documents) -> absl::Status {
    task->count += std::ssize(documents);
    if (task->progress->was_empty || copier.to.is_capped()) return copier.Insert(documents, &task->problems);
    TERRANE_ASSIGN_OR_RETURN(const Ids ids, reads_origin ? copier.Unequal(documents) : copier.Surplus(documents));
    return copier.Sync(ids, &task->problems);
  };
  TERRANE_ASSIGN_OR_RETURN(task->is_done,
                           reads_origin ? copier.origin.Scan(copier.from, Content::kDocuments, end, &task->range, take)
                                        : copier.target.Scan(copier.to, Content::kIds, end, &task->range, take));
  return absl::OkStatus();
}

absl::Status Passes::RunTasks(std::vector<Task>* tasks, MonotonicTime end) {
  const Copier& probed = tasks->front().copier;
  if (!std::exchange(knows_latency_, true)) {
    TERRANE_ASSIGN_OR_RETURN(const Pace::Duration undisturbed, TimeOfProbe(probed));
    pace_.Observe({undisturbed});
  }
  const size_t workers = state_.IsClosed() ? static_cast<size_t>(plan_.workers) : pace_.workers();
  std::future<absl::Status> work = std::async(std::launch::async, [&] {
    return SideBySide(tasks->size(), workers, [&](size_t i) {
      return i == 0 || Clock::System()->Now() < end ? Work(end, &(*tasks)[i]) : absl::OkStatus();
    });
  });
  std::vector<Pace::Duration> latencies;
  while (work.wait_for(kBetweenProbes) != std::future_status::ready) {
    if (const auto latency = TimeOfProbe(probed); latency.ok()) latencies.push_back(*latency);
  }
  pace_.Observe(std::move(latencies));
  return work.get();
}

void Passes::Record(const std::vector<Task>& tasks) {
  for (const Task& task : tasks) task.progress->ranges.clear();
  for (size_t i = 0; i < tasks.size(); ++i) {
    const Task& task = tasks[i];
    Progress& progress = *task.progress;
    (progress.step == PassStep::kRows ? progress.rows : progress.documents) += task.count;
    for (const Problem& problem : task.problems) progress.Report(problem.id, problem.reason);
    if (!task.is_done) progress.ranges.push_back(task.range);
    const bool is_last_of_collection = i + 1 == tasks.size() || tasks[i + 1].progress != &progress;
    if (!is_last_of_collection || !progress.ranges.empty()) continue;
    // What was empty has no document that the changes have not named.
    const bool checks_target = progress.step == PassStep::kRows && !progress.was_empty && !task.copier.to.is_capped() &&
                               !task.copier.from.is_time_series();
    progress.estimate = progress.rows;
    progress.step = checks_target ? PassStep::kDocuments : PassStep::kDone;
    if (!checks_target && progress.again) progress.Restart(progress.reason);
  }
}

absl::Status Passes::TakeTurn() {
  const MonotonicTime start = Clock::System()->Now();
  if (!state_.HasPasses()) last_turn_ = start;
  state_.slowed = state_.HasPasses() && pace_.is_slowed();
  if (start < next_turn_ && !state_.IsClosed()) return absl::OkStatus();
  const MonotonicTime end = start + std::chrono::duration_cast<MonotonicTime>(kTurnOfPasses * pace_.duty());
  int64_t count = 0;
  while (state_.HasPasses() && Clock::System()->Now() < end) {
    TERRANE_ASSIGN_OR_RETURN(std::vector<Task> tasks, Tasks());
    if (tasks.empty()) break;
    TERRANE_RETURN_IF_ERROR(RunTasks(&tasks, end));
    Record(tasks);
    for (const Task& task : tasks) count += task.count;
  }
  const MonotonicTime now = Clock::System()->Now();
  next_turn_ = start + std::chrono::duration_cast<MonotonicTime>((now - start) / pace_.duty());
  if (count >= static_cast<int64_t>(kIdsInABatch)) {
    const std::chrono::duration<double> time = now - std::exchange(last_turn_, now);
    const auto rate = static_cast<int64_t>(static_cast<double>(count) / time.count());
    state_.rows_per_second = state_.rows_per_second == 0 ? rate : (3 * state_.rows_per_second + rate) / 4;
  }
  return absl::OkStatus();
}

}  // namespace terrane::cutover::mongodb
