// What the coordinator knows about one running move. Used only on the coordinator's thread. Private to src/migration.
#pragma once

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "common/runtime/timer.h"
#include "migration/next_step.h"
#include "migration/time_left.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::migration {

// What the coordinator has learned in one phase of a move does not hold for the next.
struct Phase {
  static Phase Of(const v1::Migration& record) { return {record.stage(), record.attempt(), record.paused()}; }
  bool operator==(const Phase&) const = default;

  v1::Migration::Stage stage = v1::Migration::PLANNED;
  uint64_t attempt = 0;
  bool paused = false;
};

struct MoveTask {
  v1::Migration record;
  Observations seen;
  uint64_t generation = 0;  // changes with stage, attempt and pause; answers to older steps are ignored
  std::optional<Timer::Id> timer;
  std::string waiting;
  // When the target last told of more hashed or indexed data in this stage.
  std::optional<MonotonicTime> last_progress;
  double hashed_bytes_per_s = 0;
  // As they were during the copy:
  double bytes_per_s = 0;
  double limit_mb_per_s = 0;
  bool was_held_by_source = false;
  bool was_held_by_target = false;

  // Takes over the committed record. Returns true if stage, attempt or pause have changed.
  bool Update(const v1::Migration& now_committed, uint64_t next_generation, MonotonicTime now);
  // Notes that a step was sent.
  void Sent(StepKind kind, MonotonicTime now);
  // Notes the answer to a step of this generation.
  void Answered(StepKind kind, MonotonicTime sent, MonotonicTime now, absl::StatusOr<StepAnswer> answer);
  MoveWork Work() const;
  // The time left is that of a move without a batch.
  v1::MigrationProgress Progress() const;
};

}  // namespace terrane::migration
