// Fetches documents and applies the filter, unless the entries have decided.
#include <algorithm>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "common/base/strings.h"
#include "storage/planner/operators.h"

namespace terrane::search {
namespace {

// In an order by an array, a document comes up once for each element. From this size on, its place is remembered.
constexpr size_t kLeastRememberedDocument = 1024;
constexpr size_t kMostRememberedBytes = size_t{8} << 20;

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
      if (IsKnownElsewhere()) return Step::kPassed;
      if (row().document.empty()) {
        row_ = *std::exchange(shown_, &row_);
        const absl::StatusOr<std::string_view> document = DocumentOf(row_);
        if (!document.ok()) return context_.Fail(document.status());
        row_.document = *document;
      }
      if (!MatchesHere()) return context_.status.ok() ? Step::kPassed : Step::kFailed;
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
  std::string NameOfDocument() const { return StrCat(row().place.shard_key, row().place.id); }

  bool IsKnownElsewhere() const {
    if (sort_keys_.empty()) return false;
    const auto known = sort_keys_.find(NameOfDocument());
    return known != sort_keys_.end() && known->second != row().place.fields;
  }

  bool MatchesHere() {
    const bool matches = context_.Matches(row().document);
    if (!order_) return matches;
    std::string key = matches ? context_.plans.collation.KeyOf(*order_, row().document) : "";
    if (matches && key == row().place.fields) return true;
    if (row().document.size() >= kLeastRememberedDocument && remembered_bytes_ < kMostRememberedBytes) {
      const auto& added = *sort_keys_.try_emplace(NameOfDocument(), std::move(key)).first;
      remembered_bytes_ += sizeof(added) + added.first.size() + added.second.size();
    }
    return false;
  }

  Context& context_;
  const std::unique_ptr<Operator> input_;
  const bool exact_;
  const bool covered_;
  bool fetches_ = false;
  bool serves_values_ = false;
  // Set: a document has an entry for each element, but only one place in this order.
  std::optional<document::SortOrder> order_;
  absl::flat_hash_map<std::string, std::string> sort_keys_;  // by NameOfDocument; empty: it does not match
  size_t remembered_bytes_ = 0;
  int64_t returned_ = 0;
};

}  // namespace

std::unique_ptr<Operator> KeepMatches(Context* context, const Plan& plan, std::unique_ptr<Operator> input) {
  return std::make_unique<MatchFilter>(context, plan, std::move(input));
}

}  // namespace terrane::search
