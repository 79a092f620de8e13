// Internal: what the output fields of $setWindowFields read of each document. It is computed once, when the document arrives,
// so a window holds no documents. Rows are numbered through all partitions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/pipeline/row_log.h"
#include "document/pipeline/stage.h"
#include "document/pipeline/window_function.h"
#include "document/sort_order.h"
#include "document/value.h"

namespace terrane::query {

class WindowRows {
 public:
  using CellView = absl::StatusOr<std::optional<document::ValueView>>;  // valid until the next call
  using Cell = absl::StatusOr<std::optional<document::Value>>;          // nullopt: missing

  // All arguments must outlive this object. A column is a place in `functions`.
  WindowRows(std::span<const WindowFunction> functions, const document::SortOrder& order, RunState* state);

  // Calls evaluation.Begin.
  absl::Status Append(std::string_view document);
  void DropBefore(size_t row) { cells_.DropBefore(row * width_); }

  // These two are only there for functions that need them: the value of the first field of sortBy, and whether sortBy
  // cannot tell the row from the one before it.
  CellView Position(size_t row) { return View(row * width_); }
  absl::StatusOr<bool> IsTied(size_t row);
  Cell Input(size_t row, size_t column) { return Read(row * width_ + places_[column]); }
  // For $top and its like: an object with the fields of their own sortBy.
  CellView Ranked(size_t row, size_t column) { return View(row * width_ + places_[column] + 1); }

 private:
  absl::Status AppendInput(const WindowFunction& function, std::string_view document);
  absl::Status Write(std::optional<document::ValueView> value);
  CellView View(size_t number);
  Cell Read(size_t number);

  const std::span<const WindowFunction> functions_;
  const document::SortOrder& order_;
  RunState& state_;
  bool has_positions_ = false;
  bool has_ties_ = false;
  std::vector<size_t> places_;  // of each column in a row
  size_t width_ = 0;
  RowLog cells_;
  std::string cell_;
  int64_t row_bytes_ = 0;
  std::string last_key_;
};

}  // namespace terrane::query
