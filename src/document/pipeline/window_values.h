// Internal: the values in a moving window, for accumulators whose partial results would be as large as the window or as
// their `n`. A value enters or leaves in logarithmic time, and a result takes time by its own size.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "absl/status/status.h"
#include "document/pipeline/accumulator.h"
#include "document/pipeline/stage.h"
#include "document/value.h"

namespace terrane::query {

class WindowValues {
 public:
  // Null: an AccumulatorState serves better. `slides`: values leave the window. `accumulator` must outlive the result.
  static std::unique_ptr<WindowValues> For(const Accumulator& accumulator, int64_t n, bool slides, RunState* state);
  virtual ~WindowValues() = default;

  // As AccumulatorState::Add. Rows must ascend. The caller checks the memory.
  virtual absl::Status Add(size_t row, std::optional<document::ValueView> value, std::string_view document) = 0;
  virtual void DropBefore(size_t row) = 0;
  // What an AccumulatorState gives for the same values.
  virtual document::Value Result() = 0;
};

}  // namespace terrane::query
