// Gives the documents of a geo index by their distances from the point of $near.
//
// One queue has cells, entries and documents, each with the least distance that it can have. The first one is taken apart: a
// cell into its entries or, if there are many, its children; an entry into its document. A document that comes first is the next row.
#include <algorithm>
#include <tuple>

#include "absl/container/flat_hash_set.h"
#include "document/expression/expression_decimal.h"
#include "document/key_encoding.h"
#include "document/search/ranked_filter.h"
#include "storage/planner/operators.h"
#include "storage/planner/stored_bounds.h"

namespace terrane::search {

namespace {

class DistanceScan final : public Operator {
 public:
  DistanceScan(Context* context, const Plan& plan)
      : context_(*context),
        whole_(*plan.branches[0][0]),
        part_(whole_.ranked_part.value_or(0)),
        ranking_(*document::RankingOf(context->plans.query.filter)),
        after_(RankedStart(*context, plan)),
        wanted_(ranking_.near->allowed()),
        scan_(whole_) {
    row_.fetcher = &context->fetcher;
    std::string_view fields = after_ ? std::string_view(after_->fields) : "";
    if (const auto distance = document::DecodeKey(&fields); distance.ok() && distance->view().IsNumber())
      wanted_.least = document::expression::ToDouble(*distance);
    for (int face = 0; face < (grid().is_flat ? 1 : document::Cell::kFacesOfSphere); ++face)
      Offer({.cell = document::Cell::Face(face)});
  }

  Step Next() override {
    if (input_ != nullptr) return ReadCell();
    if (queue_.empty()) return Step::kEnd;
    std::ranges::pop_heap(queue_, IsLater);
    current_ = std::move(queue_.back());
    queue_.pop_back();
    document_bytes_ -= std::ssize(current_->document);
    if (current_->kind == Item::kEntry) return Measure();
    if (current_->kind == Item::kCell) {
      Open(current_->cell.inside());
      return Step::kBusy;
    }
    row_.place = current_->place.view();
    row_.document = current_->document;
    ++returned_;
    return Step::kRow;
  }

  void Explain(v1::PlanStage* stage) const override {
    ExplainScan({whole_}, stage);
    stage->set_name(grid().is_flat ? "GEO_NEAR_2D" : "GEO_NEAR_2DSPHERE");
    stage->set_entries(context_.entries);
    stage->set_returned(returned_);
  }

 private:
  struct Item {
    enum Kind { kCell, kEntry, kDocument };
    Kind kind = kCell;
    document::Cell cell;
    Place place;
    double distance = 0;
    std::string document;  // empty: it must be read again
  };
  static constexpr size_t kFewEntries = 24;
  // If more documents are about equally far away, the proxy must sort them.
  static constexpr size_t kMostItems = 1'000'000;

  static bool IsLater(const std::unique_ptr<Item>& a, const std::unique_ptr<Item>& b) {
    return std::tie(a->distance, a->kind, a->place.shard_key, a->place.id) >
           std::tie(b->distance, b->kind, b->place.shard_key, b->place.id);
  }

  const document::Grid& grid() const { return whole_.index->key->grid(); }

  void Push(std::unique_ptr<Item> item) {
    document_bytes_ += std::ssize(item->document);
    queue_.push_back(std::move(item));
    std::ranges::push_heap(queue_, IsLater);
  }

  void Offer(Item item) {
    const document::NearSearch::Distances distances = ranking_.near->To(grid(), item.cell);
    item.distance = distances.least;
    if (distances.least <= wanted_.greatest && distances.greatest >= wanted_.least)
      Push(std::make_unique<Item>(std::move(item)));
  }

  void Open(document::CellRange cells) {
    cells_ = cells;
    met_ = 0;
    found_.clear();
    scan_.bounds[part_].values = scan_.stored[part_] = {IntervalOf(cells)};
    input_ = ReadEntries(&context_, {scan_});
  }

  // 0 for an entry that has a location only in another part.
  uint64_t CellOfEntry() const {
    std::string_view values = input_->values();
    values.remove_prefix(FirstStoredParts(values, scan_.parts, part_).size());
    const document::Value value = document::DecodeKey(&values).value_or(document::Value());
    return value.type() == document::Type::kTimestamp ? value.view().AsTimestamp() : 0;
  }

  Step ReadCell() {
    const Step step = input_->Next();
    if (step == Step::kFailed || step == Step::kBusy) return step;
    if (step == Step::kEnd) {
      input_.reset();
      for (Item& entry : found_) Offer(std::move(entry));
      return Step::kBusy;
    }
    const uint64_t cell = CellOfEntry();
    if (step == Step::kRow) found_.emplace_back(Item{Item::kEntry, {cell}}).place.Assign(input_->row().place);
    if (cell >= cells_.first && cell <= cells_.last && ++met_ > kFewEntries && cells_.first != cells_.last) Divide();
    return found_.size() + queue_.size() > kMostItems ? Step::kStuck : Step::kBusy;
  }

  void Divide() {
    input_.reset();
    const document::Cell cell = current_->cell;
    for (const document::Cell child : cell.children()) Offer({.cell = child});
    const bool has_only_leaves = (whole_.index->array_fields >> part_ & 1U) == 0;
    if (!has_only_leaves) Open({cell.id, cell.id});
  }

  Step Measure() {
    Place& place = current_->place;
    if (!measured_.insert(place.shard_key + place.id).second) return Step::kBusy;
    const absl::StatusOr<std::string_view> document = context_.fetcher.Fetch(place.view());
    if (!document.ok()) return context_.Fail(document.status());
    const auto nearest = ranking_.near->NearestOf(*document, ranking_.path);
    if (!nearest || !wanted_.Contains(nearest->distance)) return Step::kBusy;
    place.fields = document::EncodeKey(document::Value::Double(nearest->distance));
    if (after_ && Compare(place.view(), after_->view(), false) <= 0) return Step::kBusy;
    current_->kind = Item::kDocument;
    current_->distance = nearest->distance;
    if (document_bytes_ < context_.plans.query.sort_bytes) current_->document = *document;
    Push(std::move(current_));
    return Step::kBusy;
  }

  Context& context_;
  const Scan& whole_;
  const size_t part_;
  const document::FilterNode& ranking_;
  const std::optional<Place> after_;
  document::NearSearch::Distances wanted_;
  std::vector<std::unique_ptr<Item>> queue_;
  std::unique_ptr<Item> current_;
  int64_t document_bytes_ = 0;
  absl::flat_hash_set<std::string> measured_;
  // Of the cells that are being read:
  Scan scan_;
  document::CellRange cells_;
  std::unique_ptr<EntryReader> input_;
  size_t met_ = 0;
  std::vector<Item> found_;
  int64_t returned_ = 0;
};

}  // namespace

std::unique_ptr<Operator> ReadByDistance(Context* context, const Plan& plan) {
  return std::make_unique<DistanceScan>(context, plan);
}

}  // namespace terrane::search
