// Internal: the result of an accumulator over a window that moves forward through a list of values.
//
// Accumulators cannot forget a value, and computing each window anew would take time by its width. So the window has two
// parts. For the later part there is a state that grows. For each place in the earlier part there is the partial result
// from there to that part's end. When the window has left the earlier part, all of it becomes the earlier part.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "absl/status/statusor.h"
#include "document/value.h"
#include "query/accumulator_state.h"
#include "query/stage.h"

namespace terrane::query {

class SlidingAccumulator {
 public:
  // Gives a state the value at a place, as AccumulatorState::Add does.
  using Feed = std::function<absl::Status(size_t place, AccumulatorState* state, int64_t* bytes)>;

  // `accumulator` must outlive this object.
  SlidingAccumulator(const Accumulator& accumulator, int64_t n, Feed feed, RunState* state);

  // The result for the places [begin, end). Neither may be less than in the call before.
  absl::StatusOr<document::Value> Over(size_t begin, size_t end);

 private:
  absl::Status Divide(size_t begin, size_t end);

  const Accumulator& accumulator_;
  const int64_t n_;
  const Feed feed_;
  RunState& state_;
  size_t middle_ = 0;  // where the later part begins
  size_t end_ = 0;
  std::vector<document::Value> earlier_;  // for the places before middle_, backwards
  std::optional<AccumulatorState> later_;
  HeldMemory held_;
};

}  // namespace terrane::query
