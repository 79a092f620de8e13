#include "query/sliding_accumulator.h"

#include <utility>

#include "common/status.h"

namespace terrane::query {

SlidingAccumulator::SlidingAccumulator(const Accumulator& accumulator, int64_t n, Feed feed, RunState* state)
    : accumulator_(accumulator),
      n_(n),
      feed_(std::move(feed)),
      state_(*state),
      later_(std::in_place, accumulator, n),
      held_(state) {}

absl::StatusOr<document::Value> SlidingAccumulator::Over(size_t begin, size_t end) {
  if (begin > middle_) TERRANE_RETURN_IF_ERROR(Divide(begin, end));
  int64_t bytes = 0;
  for (; end_ < end; ++end_) {
    TERRANE_RETURN_IF_ERROR(state_.Continue());
    TERRANE_RETURN_IF_ERROR(feed_(end_, &*later_, &bytes));
  }
  held_.Add(bytes);
  if (begin == middle_) return later_->Result(accumulator_);
  AccumulatorState both(accumulator_, n_);
  TERRANE_RETURN_IF_ERROR(both.Merge(accumulator_, earlier_[middle_ - 1 - begin], state_.collation(), &bytes));
  TERRANE_RETURN_IF_ERROR(both.Merge(accumulator_, later_->Partial(), state_.collation(), &bytes));
  return both.Result(accumulator_);
}

absl::Status SlidingAccumulator::Divide(size_t begin, size_t end) {
  earlier_.clear();
  later_.emplace(accumulator_, n_);
  held_.Set(0);
  // The partial results of these are as wide as the window, so they would save no time.
  const bool keeps_all = accumulator_.JoinsArrays() || accumulator_.op == Accumulator::Operator::kPush ||
                         accumulator_.op == Accumulator::Operator::kAddToSet || !accumulator_.fractions.empty();
  middle_ = end_ = keeps_all ? begin : end;
  for (size_t place = middle_; place > begin; --place) {
    AccumulatorState from_here(accumulator_, n_);
    int64_t bytes = 0;
    TERRANE_RETURN_IF_ERROR(feed_(place - 1, &from_here, &bytes));
    if (!earlier_.empty())
      TERRANE_RETURN_IF_ERROR(from_here.Merge(accumulator_, earlier_.back(), state_.collation(), &bytes));
    const document::Value& partial = earlier_.emplace_back(from_here.Partial());
    held_.Add(static_cast<int64_t>(sizeof(partial) + partial.view().bytes().size()));
    TERRANE_RETURN_IF_ERROR(state_.CheckMemory("the window"));
    TERRANE_RETURN_IF_ERROR(state_.Continue());
  }
  return absl::OkStatus();
}

}  // namespace terrane::query
