// Merges sorted rows.
#include <algorithm>

#include "storage/planner/operators.h"

namespace terrane::search {
namespace {

class Merge final : public Operator {
 public:
  Merge(std::vector<std::unique_ptr<Operator>> inputs, bool descending_keys)
      : inputs_(std::move(inputs)), descending_keys_(descending_keys) {
    for (const auto& input : inputs_) due_.push_back(input.get());
  }

  Step Next() override {
    const auto later = [this](const Head& a, const Head& b) {
      return Compare(a.input->row().place, b.input->row().place, descending_keys_) > 0;
    };
    if (!due_.empty()) {
      const Step step = due_.back()->Next();
      if (step == Step::kRow || step == Step::kPassed) {
        heap_.push_back({due_.back(), step});
        std::ranges::push_heap(heap_, later);
      } else if (step != Step::kEnd) {
        return step;
      }
      due_.pop_back();
    }
    if (!due_.empty()) return Step::kBusy;
    if (heap_.empty()) return Step::kEnd;
    Head first = heap_.front();
    do {
      if (first.step != Step::kRow) first = heap_.front();
      due_.push_back(heap_.front().input);
      std::ranges::pop_heap(heap_, later);
      heap_.pop_back();
    } while (!heap_.empty() && Compare(heap_.front().input->row().place, first.input->row().place, false) == 0);
    row_ = first.input->row();
    returned_ += first.step == Step::kRow ? 1 : 0;
    return first.step;
  }

  void Foresee(size_t most, const Foreseen& add) override {
    if (inputs_.size() > most) return;  // most rows would be read in vain
    for (const Head& head : heap_) {
      if (head.step == Step::kRow && head.input->row().document.empty()) add(head.input->row().place);
    }
    for (const auto& input : inputs_) input->Foresee(most / inputs_.size(), add);
  }

  void Explain(v1::PlanStage* stage) const override {
    stage->set_name(inputs_.empty() ? "EOF" : "SORT_MERGE");
    stage->set_returned(returned_);
    for (const auto& input : inputs_) input->Explain(stage->add_inputs());
  }

 private:
  struct Head {
    Operator* input;
    Step step;
  };

  const std::vector<std::unique_ptr<Operator>> inputs_;
  const bool descending_keys_;
  std::vector<Operator*> due_;  // whose next row is not known
  std::vector<Head> heap_;
  int64_t returned_ = 0;
};

}  // namespace

std::unique_ptr<Operator> MergeOf(std::vector<std::unique_ptr<Operator>> inputs, bool descending_keys) {
  if (inputs.size() == 1) return std::move(inputs[0]);
  return std::make_unique<Merge>(std::move(inputs), descending_keys);
}

}  // namespace terrane::search
