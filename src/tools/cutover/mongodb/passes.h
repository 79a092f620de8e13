// Goes through all documents of collections, in ranges that several workers read at once and that a later tool continues.
//
// The passes take turns with the changes, and keep no cursor between two turns. So no pass writes a version of a document
// that is older than a change which was copied before.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "tools/cutover/mongodb/copier.h"
#include "tools/cutover/mongodb/pace.h"

namespace terrane::cutover::mongodb {

// Not thread-safe.
class Passes {
 public:
  // nullopt: a side lacks the collection.
  using FindCopier = std::function<std::optional<Copier>(const std::string&)>;

  Passes(const Plan& plan, State* state, FindCopier find)
      : plan_(plan),
        state_(*state),
        find_(std::move(find)),
        pace_(plan.workers, std::chrono::milliseconds(plan.slow_ms)) {}

  // Works for about a second, or not at all while the open side needs a rest.
  absl::Status TakeTurn();

 private:
  struct Task;

  absl::StatusOr<std::vector<Task>> Tasks();
  absl::Status Begin(const Copier& copier, Progress* progress) const;
  static absl::Status Work(MonotonicTime end, Task* task);
  // Its ranges are times, and one step reads both sides.
  static absl::Status WorkOnSeries(MonotonicTime end, Task* task);
  absl::Status RunTasks(std::vector<Task>* tasks, MonotonicTime end);
  static void Record(const std::vector<Task>& tasks);

  const Plan& plan_;
  State& state_;
  const FindCopier find_;
  Pace pace_;
  bool knows_latency_ = false;
  MonotonicTime next_turn_{}, last_turn_ = Clock::System()->Now();
};

}  // namespace terrane::cutover::mongodb
