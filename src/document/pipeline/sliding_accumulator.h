// Internal: the result of an accumulator over a window that moves forward through rows.
//
// Accumulators cannot forget a value, and computing each window anew would take time by its width. So the window has two
// parts. For the later part there is a state that grows. For each row in the earlier part there is the partial result
// from there to that part's end. When the window has left the earlier part, all of it becomes the earlier part.
//
// Accumulators with large partial results keep the values themselves (window_values.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "absl/status/statusor.h"
#include "document/pipeline/accumulator_state.h"
#include "document/pipeline/row_log.h"
#include "document/pipeline/stage.h"
#include "document/pipeline/window_values.h"
#include "document/value.h"

namespace terrane::query {

class SlidingAccumulator {
 public:
  // The arguments of AccumulatorState::Add for a row.
  struct Input {
    std::optional<document::Value> value;
    document::Value document;
  };
  using Feed = std::function<absl::StatusOr<Input>(size_t row)>;

  // `slides`: the beginning of the window moves. `accumulator` must outlive this object.
  SlidingAccumulator(const Accumulator& accumulator, int64_t n, bool slides, Feed feed, RunState* state);

  // Forgets all values. The next window begins here, unless it slides.
  void Restart(size_t begin);
  // The result for the rows [begin, end). Neither may be less than in the call before.
  absl::StatusOr<document::Value> Over(size_t begin, size_t end);

 private:
  absl::Status AddRow(size_t row, AccumulatorState* state, int64_t* bytes);
  absl::Status Extend(size_t end);
  absl::Status Divide(size_t begin, size_t end);
  absl::StatusOr<document::Value> Result();
  absl::Status MergeEarlier(size_t row, AccumulatorState* state);

  const Accumulator& accumulator_;
  const int64_t n_;
  const Feed feed_;
  RunState& state_;
  const std::unique_ptr<WindowValues> values_;  // not null: instead of the two parts
  size_t begin_ = 0;
  size_t middle_ = 0;  // where the later part begins
  size_t end_ = 0;
  RowLog earlier_;  // for the rows before middle_, backwards
  size_t first_earlier_ = 0;
  AccumulatorState later_;
  HeldMemory later_memory_;
  std::optional<document::Value> result_;  // of [begin_, end_), once it is asked for twice
  HeldMemory result_memory_;
};

}  // namespace terrane::query
