#include "document/pipeline/window_rows.h"

#include <utility>

#include "common/base/status.h"
#include "document/builder.h"
#include "document/projection/shared_document.h"

namespace terrane::query {

using document::Value;
using document::ValueView;

WindowRows::WindowRows(std::span<const WindowFunction> functions, const document::SortOrder& order, RunState* state)
    : functions_(functions), order_(order), state_(*state), cells_(state) {
  using enum WindowFunction::Kind;
  for (const WindowFunction& function : functions) {
    const WindowFunction::Kind kind = function.kind;
    has_positions_ =
        has_positions_ || function.window.is_range || kind == kDerivative || kind == kIntegral || kind == kLinearFill;
    has_ties_ = has_ties_ || kind == kRank || kind == kDenseRank || kind == kLinearFill;
  }
  width_ = has_ties_ ? 2 : 1;
  for (const WindowFunction& function : functions) {
    places_.push_back(width_);
    width_ += function.accumulator.order ? 2 : 1;
  }
}

absl::Status WindowRows::Append(std::string_view document) {
  row_bytes_ = 0;
  TERRANE_RETURN_IF_ERROR(
      Write(has_positions_ ? document::FindField(document, order_.parts().front().path) : std::nullopt));
  if (has_ties_) {
    std::string key = state_.collation().KeyOf(order_, document);
    TERRANE_RETURN_IF_ERROR(Write(Value::Bool(key == last_key_)));
    last_key_ = std::move(key);
  }
  for (const WindowFunction& function : functions_) {
    if (const absl::Status status = AppendInput(function, document); !status.ok())
      return Annotate(status, StrCat("field '", function.path, "'"));
  }
  document::ReleaseIfLarge(&cell_);
  return absl::OkStatus();
}

absl::Status WindowRows::AppendInput(const WindowFunction& function, std::string_view document) {
  std::optional<ValueView> input;
  if (function.input) {
    state_.evaluation.Begin(document);
    TERRANE_ASSIGN_OR_RETURN(input, function.input->Evaluate(&state_.evaluation));
  }
  TERRANE_RETURN_IF_ERROR(Write(input));
  if (function.accumulator.order) {
    document::Builder ranked;
    for (const document::SortOrder::Part& part : function.accumulator.order->parts()) {
      const std::string_view name = std::string_view(part.path).substr(0, part.path.find('.'));
      if (const std::optional<ValueView> value = document::FindDirect(document, name)) ranked.Append(name, *value);
    }
    TERRANE_RETURN_IF_ERROR(Write(Value(document::Type::kDocument, ranked.Finish())));
  }
  if (row_bytes_ <= state_.max_memory_bytes) return state_.CheckMemory(function.name);
  return MakeStatus(absl::StatusCode::kResourceExhausted, "the pipeline needs more memory than its limit of ",
                    state_.max_memory_bytes, " bytes for the inputs of one document");
}

// A cell is empty, or has the type of a value and its bytes.
absl::Status WindowRows::Write(std::optional<ValueView> value) {
  cell_.clear();
  if (value) cell_.append(1, static_cast<char>(value->type())).append(value->bytes());
  row_bytes_ += std::ssize(cell_);
  return cells_.Append(cell_);
}

WindowRows::CellView WindowRows::View(size_t number) {
  TERRANE_ASSIGN_OR_RETURN(const std::string_view cell, cells_.Get(number));
  if (cell.empty()) return std::nullopt;
  return ValueView(static_cast<document::Type>(cell.front()), cell.substr(1));
}

WindowRows::Cell WindowRows::Read(size_t number) {
  const CellView cell = View(number);
  if (!cell.ok()) return cell.status();
  return Cell(absl::in_place, *cell);
}

absl::StatusOr<bool> WindowRows::IsTied(size_t row) {
  if (!has_ties_) return false;
  TERRANE_ASSIGN_OR_RETURN(const std::string_view cell, cells_.Get(row * width_ + 1));
  return ValueView(document::Type::kBool, cell.substr(1)).AsBool();
}

}  // namespace terrane::query
