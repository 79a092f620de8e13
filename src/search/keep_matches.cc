// Fetches documents and applies the filter, unless the entries have decided.
#include <algorithm>

#include "search/operators.h"

namespace terrane::search {
namespace {

class MatchFilter final : public Operator {
 public:
  MatchFilter(Context* context, const Plan& plan, std::unique_ptr<Operator> input)
      : context_(*context), input_(std::move(input)), exact_(plan.exact), covered_(plan.covered) {
    for (const Streams& streams : plan.streams) {
      for (size_t i = 0; i < plan.sorted_parts; ++i) {
        if (streams.scan->HasArrays(streams.fixed_parts + i))
          order_ = FirstParts(context->plans.order.fields, plan.sorted_parts);
      }
    }
    serves_values_ = context->plans.query.needs == Query::Needs::kFirstOfValues && !plan.sorts && !order_;
    fetches_ = plan.streams.empty() || std::ranges::any_of(plan.streams, [&](const Streams& streams) {
                 return streams.scan->index != nullptr || (streams.scan->named && plan.sorted_parts == 0);
               });
    if (exact_ && context->plans.query.needs == Query::Needs::kCount) fetches_ = false;
  }

  Step Next() override {
    const Step step = input_->Next();
    if (step == Step::kBusy) return step;
    shown_ = &input_->row();
    if (step != Step::kRow) return step;
    if (!exact_ || order_) {
      if (row().document.empty()) {
        row_ = *std::exchange(shown_, &row_);
        const absl::StatusOr<std::string_view> document = DocumentOf(row_);
        if (!document.ok()) return context_.Fail(document.status());
        row_.document = *document;
      }
      if (!context_.Matches(row().document)) return context_.status.ok() ? Step::kPassed : Step::kFailed;
      if (order_ && context_.plans.collation.KeyOf(*order_, row().document) != row().place.fields) return Step::kPassed;
    }
    if (serves_values_) context_.served_value = FirstParts(row().place.fields, context_.plans.order.fields.parts(), 1);
    returned_ += row().count;
    return step;
  }

  void Foresee(size_t most, const Foreseen& add) override { input_->Foresee(most, add); }

  void Explain(v1::PlanStage* stage) const override {
    const bool fetches = fetches_ && (!covered_ || context_.fetcher.fetched() > 0);
    if (fetches) {
      stage->set_name("FETCH");
      stage->set_documents(context_.fetcher.fetched());
    }
    input_->Explain(fetches ? stage->add_inputs() : stage);
    stage->set_returned(returned_);
  }

 private:
  Context& context_;
  const std::unique_ptr<Operator> input_;
  const bool exact_;
  const bool covered_;
  bool fetches_ = false;
  bool serves_values_ = false;
  // Set: a document has an entry for each element, but only one place in this order.
  std::optional<document::SortOrder> order_;
  int64_t returned_ = 0;
};

}  // namespace

std::unique_ptr<Operator> KeepMatches(Context* context, const Plan& plan, std::unique_ptr<Operator> input) {
  return std::make_unique<MatchFilter>(context, plan, std::move(input));
}

}  // namespace terrane::search
