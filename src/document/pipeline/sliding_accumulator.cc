#include "document/pipeline/sliding_accumulator.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/status.h"

namespace terrane::query {

using document::Value;
using document::ValueView;

SlidingAccumulator::SlidingAccumulator(const Accumulator& accumulator, int64_t n, bool slides, Feed feed,
                                       RunState* state)
    : accumulator_(accumulator),
      n_(n),
      feed_(std::move(feed)),
      state_(*state),
      values_(WindowValues::For(accumulator, n, slides, state)),
      earlier_(state),
      later_(accumulator, n),
      later_memory_(state),
      result_memory_(state) {}

void SlidingAccumulator::Restart(size_t begin) {
  begin_ = middle_ = end_ = begin;
  if (values_ != nullptr) values_->DropBefore(SIZE_MAX);
  first_earlier_ = earlier_.end();
  earlier_.DropBefore(first_earlier_);
  later_ = AccumulatorState(accumulator_, n_);
  later_memory_.Set(0);
  result_.reset();
  result_memory_.Set(0);
}

absl::StatusOr<Value> SlidingAccumulator::Over(size_t begin, size_t end) {
  const bool is_repeated = begin == begin_ && end == end_;
  if (is_repeated && result_) return *result_;
  result_.reset();
  result_memory_.Set(0);
  if (values_ != nullptr) {
    values_->DropBefore(begin);
    end_ = std::max(end_, begin);
  } else if (begin > middle_) {
    TERRANE_RETURN_IF_ERROR(Divide(begin, end));
  }
  begin_ = begin;
  TERRANE_RETURN_IF_ERROR(Extend(end));
  TERRANE_ASSIGN_OR_RETURN(Value result, Result());
  if (is_repeated) {
    result_ = result;
    result_memory_.Set(std::ssize(result.view().bytes()));
  }
  return result;
}

// To `state`, or else to values_.
absl::Status SlidingAccumulator::AddRow(size_t row, AccumulatorState* state, int64_t* bytes) {
  TERRANE_RETURN_IF_ERROR(state_.Continue());
  TERRANE_ASSIGN_OR_RETURN(const Input input, feed_(row));
  const auto value = input.value ? std::optional(input.value->view()) : std::nullopt;
  const std::string_view document = input.document.view().bytes();
  return state != nullptr ? state->Add(accumulator_, value, document, state_.collation(), bytes)
                          : values_->Add(row, value, document);
}

absl::Status SlidingAccumulator::Extend(size_t end) {
  for (; end_ < end; ++end_) {
    int64_t bytes = 0;
    TERRANE_RETURN_IF_ERROR(AddRow(end_, values_ == nullptr ? &later_ : nullptr, &bytes));
    later_memory_.Add(bytes);
    TERRANE_RETURN_IF_ERROR(state_.CheckMemory("the window"));
  }
  return absl::OkStatus();
}

absl::Status SlidingAccumulator::Divide(size_t begin, size_t end) {
  Restart(end);
  std::string partial;
  for (size_t row = end; row > begin; --row) {
    AccumulatorState from_here(accumulator_, n_);
    int64_t bytes = 0;
    TERRANE_RETURN_IF_ERROR(AddRow(row - 1, &from_here, &bytes));
    if (row < end) TERRANE_RETURN_IF_ERROR(MergeEarlier(row, &from_here));
    partial.clear();
    const document::Type type = from_here.AppendPartial(&partial);
    TERRANE_RETURN_IF_ERROR(earlier_.Append(partial += static_cast<char>(type)));
    TERRANE_RETURN_IF_ERROR(state_.CheckMemory("the window"));
  }
  return absl::OkStatus();
}

// An entry is a partial result, and then its type.
absl::Status SlidingAccumulator::MergeEarlier(size_t row, AccumulatorState* state) {
  TERRANE_ASSIGN_OR_RETURN(const std::string_view entry, earlier_.Get(first_earlier_ + (middle_ - 1 - row)));
  const ValueView partial(static_cast<document::Type>(entry.back()), entry.substr(0, entry.size() - 1));
  int64_t bytes = 0;
  return state->Merge(accumulator_, partial, state_.collation(), &bytes);
}

absl::StatusOr<Value> SlidingAccumulator::Result() {
  if (values_ != nullptr) return values_->Result();
  if (begin_ == middle_) return later_.Result(accumulator_);
  AccumulatorState both(accumulator_, n_);
  int64_t bytes = 0;
  TERRANE_RETURN_IF_ERROR(MergeEarlier(begin_, &both));
  TERRANE_RETURN_IF_ERROR(both.Merge(accumulator_, later_.Partial(), state_.collation(), &bytes));
  return both.Result(accumulator_);
}

}  // namespace terrane::query
