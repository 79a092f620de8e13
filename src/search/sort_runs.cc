// Sorts what an index leaves unsorted: all matches, or those that are equal in the first fields of the order.
#include <map>

#include "document/search/ranked_filter.h"
#include "document/work_meter.h"
#include "search/operators.h"

namespace terrane::search {
namespace {

class RunSorter final : public Operator {
 public:
  RunSorter(Context* context, std::unique_ptr<Operator> input)
      : context_(*context), input_(std::move(input)), run_(Earlier{context->plans.order.descending_keys}) {}

  Step Next() override {
    if (is_complete_ && !run_.empty()) return Give();
    if (is_complete_ && left_out_) return Step::kStuck;
    // The step that has completed the last run belongs to the next one.
    if (!std::exchange(is_complete_, false)) step_ = input_->Next();
    if (step_ == Step::kBusy || step_ == Step::kFailed || step_ == Step::kStuck) return step_;
    is_complete_ = !run_.empty() && (step_ == Step::kEnd || input_->row().place.fields != fields_);
    if (is_complete_) return Give();
    if (step_ == Step::kRow) return Add(input_->row());
    return step_ == Step::kEnd ? step_ : Step::kBusy;
  }

  void Foresee(size_t most, const Foreseen& add) override { input_->Foresee(most, add); }

  void Explain(v1::PlanStage* stage) const override {
    stage->set_name("SORT");
    stage->set_key(context_.plans.query.sort.ToBson());
    stage->set_returned(returned_);
    input_->Explain(stage->add_inputs());
  }

 private:
  struct Earlier {
    bool operator()(const Place& a, const Place& b) const { return (*this)(a.view(), b.view()); }
    bool operator()(const PlaceView& a, const PlaceView& b) const { return Compare(a, b, descending_keys) < 0; }
    bool descending_keys;
  };
  using Run = std::map<Place, std::string, Earlier>;

  static int64_t BytesOf(const Run::value_type& item) {
    const auto& [place, document] = item;
    return static_cast<int64_t>(sizeof(item) + place.fields.size() + place.shard_key.size() + place.id.size() +
                                document.size());
  }

  Step Add(const Row& row) {
    const absl::StatusOr<std::string_view> document = DocumentOf(row);
    if (!document.ok()) return context_.Fail(document.status());
    const auto made = document::Metered([&]() -> absl::StatusOr<std::string> {
      return document::SortKeyOf(context_.plans.query.filter, context_.plans.order.fields, *document);
    });
    if (!made.ok()) return context_.Fail(made.status());
    const std::string& key = *made;
    const PlaceView view{key, row.place.shard_key, row.place.id};
    const std::optional<Place>& after = context_.source.after;
    const Earlier earlier = run_.key_comp();
    if (document->empty() || (after && !earlier(after->view(), view)) ||
        (left_out_ && !earlier(view, left_out_->view())))
      return Step::kBusy;
    if (run_.empty()) fields_ = row.place.fields;
    Place place;
    place.Assign(view);
    if (const auto [item, is_new] = run_.emplace(std::move(place), *document); is_new) bytes_ += BytesOf(*item);
    const Query& query = context_.plans.query;
    while (run_.size() > 1 && (bytes_ > query.sort_bytes || (query.limit > 0 && std::ssize(run_) > query.limit))) {
      bytes_ -= BytesOf(*run_.rbegin());
      left_out_ = std::move(run_.extract(std::prev(run_.end())).key());
    }
    return Step::kBusy;
  }

  Step Give() {
    bytes_ -= BytesOf(*run_.begin());
    given_ = run_.extract(run_.begin());
    row_ = {.place = given_.key().view(), .document = given_.mapped()};
    ++returned_;
    return Step::kRow;
  }

  Context& context_;
  const std::unique_ptr<Operator> input_;
  Step step_ = Step::kBusy;  // the last one of the input
  Run run_;
  std::string fields_;  // that its rows came with
  int64_t bytes_ = 0;
  bool is_complete_ = false;
  std::optional<Place> left_out_;  // the first match that did not fit
  Run::node_type given_;
  int64_t returned_ = 0;
};

}  // namespace

std::unique_ptr<Operator> SortRuns(Context* context, std::unique_ptr<Operator> input) {
  return std::make_unique<RunSorter>(context, std::move(input));
}

}  // namespace terrane::search
