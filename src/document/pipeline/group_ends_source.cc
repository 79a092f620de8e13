// A $sort and a $group by its first field, whose accumulators all take the last document of a group: $last, or $bottom in
// the same order. Read backwards, that document comes first, and an index can jump from one to the next. $top is read
// forwards in the same way. The pipeline then runs as it is written, over these documents alone.
//
// An array counts with its least element in one direction, and with its greatest in the other. So an order with arrays
// has no reverse. But a document that comes first in the reverse and has none is a last one. If it has one, the pipeline
// begins again with all documents. It has no result yet, because $sort waits for its whole input.
#include <algorithm>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "common/base/status.h"
#include "document/pipeline/field_path.h"
#include "document/pipeline/needs.h"
#include "document/pipeline/source.h"

namespace terrane::query {
namespace {

using document::SortOrder;

// Whether all accumulators take the document at this end of their group. The first field of `order` names the groups.
bool TakesOnly(const Group& group, const SortOrder& order, bool last) {
  return std::ranges::all_of(group.accumulators, [&](const Accumulator& one) {
    using enum Accumulator::Operator;
    if (one.op == (last ? kLast : kFirst)) return true;
    if (one.op != (last ? kBottom : kTop)) return false;
    const auto within_group = [&](std::span<const SortOrder::Part> parts) {
      return parts.subspan(parts.front().path == order.parts().front().path ? 1 : 0);
    };
    return std::ranges::equal(within_group(one.order->parts()), within_group(order.parts()));
  });
}

bool HasNoOrder(const absl::Status& status) {
  bool has_mark = false;
  NoOrder().ForEachPayload([&](auto name, const auto& /*payload*/) { has_mark = status.GetPayload(name).has_value(); });
  return has_mark;
}

// Gives the first document for each value of the first field. Fails with `has_arrays` set if that may be a wrong one.
class FirstOfValues final : public Source {
 public:
  FirstOfValues(std::unique_ptr<Source> input, const SortOrder& order, FlowState* state, bool* has_arrays)
      : input_(std::move(input)), order_(order), state_(*state), has_arrays_(*has_arrays) {}

  absl::StatusOr<Pulled> Pull(std::string* document) override {
    const std::string& path = order_.parts().front().path;
    const auto meets_array = [document](const SortOrder::Part& part) { return MeetsArray(*document, part.path); };
    while (!state_.ShouldPause()) {
      TERRANE_ASSIGN_OR_RETURN(const Pulled pulled, input_->Pull(document));
      if (pulled != Pulled::kDocument) return pulled;
      std::string key =
          state_.run.collation().EncodeKey(document::FindField(*document, path).value_or(document::ValueView()));
      if (key == last_key_ && !MeetsArray(*document, path)) continue;
      last_key_ = std::move(key);
      has_arrays_ = std::ranges::any_of(order_.parts(), meets_array);
      if (has_arrays_) return NoOrder();
      return pulled;
    }
    return Pulled::kWaiting;
  }

 private:
  const std::unique_ptr<Source> input_;
  const SortOrder& order_;
  FlowState& state_;
  bool& has_arrays_;
  std::string last_key_;
};

class EndsOfGroups final : public Source {
 public:
  // `rest` are the steps that the shards have not done.
  EndsOfGroups(Pipeline whole, std::string collection, std::unique_ptr<Source> sorted, const Pipeline& rest,
               FlowState* state)
      : whole_(std::move(whole)),
        matches_(FirstMatchesOf(whole_).steps),
        collection_(std::move(collection)),
        state_(state) {
    const SortOrder& order = whole_.steps()[matches_].As<Sort>()->order;
    state->host->NoteMerge(collection_, rest);
    source_ = PipeThrough(rest, std::make_unique<FirstOfValues>(std::move(sorted), order, state, &has_arrays_), state);
  }

  absl::StatusOr<Pulled> Pull(std::string* document) override {
    absl::StatusOr<Pulled> pulled = source_->Pull(document);
    if (pulled.ok() || !HasNoOrder(pulled.status())) return pulled;
    source_ = has_arrays_ ? OpenOnShards(whole_, collection_, state_) : OpenUnsorted();
    return source_->Pull(document);
  }

 private:
  // What the shards cannot sort in one direction, they need not try in the other.
  std::unique_ptr<Source> OpenUnsorted() const {
    const auto sort = whole_.steps().begin() + static_cast<ptrdiff_t>(matches_);
    const Pipeline rest = whole_.WithSteps({sort, whole_.steps().end()});
    const Pipeline part = WithOnly(FieldsNeededBy(rest.steps()), whole_.WithSteps({whole_.steps().begin(), sort}));
    state_->host->NoteMerge(collection_, rest);
    return PipeThrough(rest, state_->host->Read(collection_, part), state_);
  }

  const Pipeline whole_;
  const size_t matches_;
  const std::string collection_;
  FlowState* const state_;
  bool has_arrays_ = false;
  std::unique_ptr<Source> source_;
};

}  // namespace

std::unique_ptr<Source> OpenEndsOfGroups(const Pipeline& pipeline, const std::string& collection, FlowState* state) {
  const std::vector<Step>& steps = pipeline.steps();
  const auto is_match = [](const Step& step) { return step.As<document::Filter>() != nullptr; };
  const auto sort = std::ranges::find_if_not(steps, is_match);
  if (steps.end() - sort < 2 || sort->As<Sort>() == nullptr || pipeline.ranked_filter() != nullptr) return nullptr;
  const SortOrder& order = sort->As<Sort>()->order;
  const Step& group = sort[1];
  // For $first alone, any sorted read asks for only the first documents.
  if (FieldOfGroups(group) != order.parts().front().path || !FieldOfFirsts(group).empty()) return nullptr;
  const bool last = TakesOnly(*group.As<Group>(), order, true);
  if (!last && !TakesOnly(*group.As<Group>(), order, false)) return nullptr;

  const FirstMatches matches = FirstMatchesOf(pipeline);
  std::vector<SortOrder::Part> parts = order.parts();
  for (SortOrder::Part& part : parts) part.descending = part.descending != last;
  const Pipeline rest = matches.has_expressions ? pipeline : pipeline.WithSteps({sort, steps.end()});
  // Of ties, $last takes the last one, and $bottom the first.
  const auto takes_last = [](const Accumulator& one) { return one.op == Accumulator::Operator::kLast; };
  const std::vector<Accumulator>& accumulators = group.As<Group>()->accumulators;
  const bool last_of_ties = std::ranges::any_of(accumulators, takes_last);
  if (last_of_ties && !std::ranges::all_of(accumulators, takes_last)) return nullptr;
  const SortedRead read{.filter = pipeline.collation().InFilter(matches.filter),
                        .keeps_failures = matches.has_expressions,
                        .now_ms = pipeline.now_ms(),
                        .sort = SortOrder(std::move(parts)).ToBson(),
                        .projection = ProjectionFor(rest.steps(), /*keeps_meta=*/false),
                        .distinct = order.parts().front().path,
                        .descending_keys = last_of_ties};
  // Shards sort by the collation of the filter.
  if (steps.begin() + static_cast<ptrdiff_t>(matches.steps) != sort ||
      document::Collation::OfFilter(read.filter) != pipeline.collation())
    return nullptr;
  std::unique_ptr<Source> sorted = state->host->ReadSorted(collection, read);
  if (sorted == nullptr) return nullptr;
  return std::make_unique<EndsOfGroups>(pipeline, collection, std::move(sorted), rest, state);
}

}  // namespace terrane::query
