// Sorts what an index leaves unsorted: all matches, or those that are equal in the first fields of the order.
#include <algorithm>
#include <vector>

#include "document/search/ranked_filter.h"
#include "document/work_meter.h"
#include "storage/planner/operators.h"

namespace terrane::search {
namespace {

class RunSorter final : public Operator {
 public:
  RunSorter(Context* context, std::unique_ptr<Operator> input)
      : context_(*context), query_(context->plans.query), input_(std::move(input)) {}

  Step Next() override {
    if (is_complete_ && given_ < run_.size()) return Give();
    if (is_complete_ && left_out_) return Step::kStuck;
    // The step that has completed the last run belongs to the next one.
    std::exchange(is_complete_, false) ? ClearRun() : void(step_ = input_->Next());
    if (step_ == Step::kBusy || step_ == Step::kFailed || step_ == Step::kStuck) return step_;
    is_complete_ = !run_.empty() && (step_ == Step::kEnd || input_->row().place.fields != fields_);
    if (is_complete_) {
      KeepFirst();
      return Give();
    }
    if (step_ == Step::kRow) return Add(input_->row());
    return step_ == Step::kEnd ? step_ : Step::kBusy;
  }

  void Foresee(size_t most, const Foreseen& add) override { input_->Foresee(most, add); }

  void Explain(v1::PlanStage* stage) const override {
    stage->set_name("SORT");
    stage->set_key(query_.sort.ToBson());
    stage->set_returned(returned_);
    input_->Explain(stage->add_inputs());
  }

 private:
  // Its parts lie one after the other in bytes_.
  struct Item {
    size_t offset;
    uint32_t fields;
    uint32_t shard_key;
    uint32_t id;
    uint32_t document;

    size_t size() const { return size_t{fields} + shard_key + id + document; }
  };

  PlaceView PlaceOf(const Item& item) const {
    const char* const at = bytes_.data() + item.offset;
    return {{at, item.fields}, {at + item.fields, item.shard_key}, {at + item.fields + item.shard_key, item.id}};
  }
  bool IsEarlier(const PlaceView& a, const PlaceView& b) const {
    return Compare(a, b, context_.plans.order.descending_keys) < 0;
  }

  void ClearRun() {
    run_.clear();
    bytes_.clear();
    given_ = sorted_ = 0;
  }

  Step Add(const Row& row) {
    const absl::StatusOr<std::string_view> document = DocumentOf(row);
    if (!document.ok()) return context_.Fail(document.status());
    const absl::Status made = document::Metered([&] {
      document::SetSortKey(query_.filter, context_.plans.order.fields, *document, &key_);
      return absl::OkStatus();
    });
    if (!made.ok()) return context_.Fail(made);
    const PlaceView place{key_, row.place.shard_key, row.place.id};
    const std::optional<Place>& after = context_.source.after;
    if (document->empty() || (after && !IsEarlier(after->view(), place))) return Step::kBusy;
    if (left_out_ && !IsEarlier(place, left_out_->view())) return Step::kBusy;
    if (run_.empty()) fields_ = row.place.fields;
    const auto append = [this](std::string_view part) {
      bytes_.append(part);
      return static_cast<uint32_t>(part.size());
    };
    run_.push_back({bytes_.size(), append(key_), append(place.shard_key), append(place.id), append(*document)});
    const auto held = static_cast<int64_t>(bytes_.size() + run_.size() * sizeof(Item));
    if (held - held / 4 > query_.sort_bytes || (query_.limit > 0 && std::ssize(run_) / 2 > query_.limit)) {
      KeepFirst();
      Compact();
    }
    return Step::kBusy;
  }

  // Sorts the run, and leaves what the limits allow, each place once. That is at least one.
  void KeepFirst() {
    const auto earlier = [this](const Item& a, const Item& b) { return IsEarlier(PlaceOf(a), PlaceOf(b)); };
    const auto added = run_.begin() + static_cast<ptrdiff_t>(sorted_);
    if (!std::is_sorted(added, run_.end(), earlier)) std::sort(added, run_.end(), earlier);
    std::inplace_merge(run_.begin(), added, run_.end(), earlier);
    run_.erase(std::unique(run_.begin(), run_.end(), std::not_fn(earlier)), run_.end());
    int64_t bytes = 0;
    for (sorted_ = 0; sorted_ < run_.size(); ++sorted_) {
      bytes += static_cast<int64_t>(sizeof(Item) + run_[sorted_].size());
      if (sorted_ > 0 && (bytes > query_.sort_bytes || std::cmp_equal(sorted_, query_.limit))) break;
    }
    if (sorted_ < run_.size()) left_out_.emplace().Assign(PlaceOf(run_[sorted_]));
    run_.resize(sorted_);
  }

  void Compact() {
    size_t size = 0;
    for (const Item& item : run_) size += item.size();
    std::string kept;
    kept.reserve(size + size / 2);
    for (Item& item : run_) kept.append(bytes_, std::exchange(item.offset, kept.size()), item.size());
    bytes_ = std::move(kept);
  }

  Step Give() {
    const Item& item = run_[given_++];
    row_.place = PlaceOf(item);
    row_.document = {row_.place.id.data() + item.id, item.document};
    ++returned_;
    return Step::kRow;
  }

  Context& context_;
  const Query& query_;
  const std::unique_ptr<Operator> input_;
  Step step_ = Step::kBusy;  // the last one of the input
  std::vector<Item> run_;
  std::string bytes_;
  size_t sorted_ = 0;  // this one and the next: so many of the first items
  size_t given_ = 0;
  std::string fields_;  // that the rows of the run came with
  std::string key_;
  bool is_complete_ = false;
  std::optional<Place> left_out_;  // the first match that did not fit
  int64_t returned_ = 0;
};

}  // namespace

std::unique_ptr<Operator> SortRuns(Context* context, std::unique_ptr<Operator> input) {
  return std::make_unique<RunSorter>(context, std::move(input));
}

}  // namespace terrane::search
