// Reads an index that covers the query, without putting its entries into key order.
#include <algorithm>
#include <optional>

#include "storage/planner/operators.h"

namespace terrane::search {
namespace {

// All must be read from one snapshot, in one page.
constexpr int64_t kMostUnorderedEntries = 1'000'000;
constexpr int64_t kDocumentsForAFetch = 32;

class UnorderedScan final : public Operator {
 public:
  UnorderedScan(Context* context, const Scan& scan)
      : context_(*context), scan_(scan), input_(ReadEntries(context, {scan})) {
    row_ = {.fetcher = &context->fetcher, .resumable = false};
  }

  Step Next() override {
    if (context_.entries > most_entries_ || context_.fetcher.fetched() > most_fetches_) return Reconsider();
    const Step step = input_->Next();
    if (step != Step::kRow) return step == Step::kPassed ? Step::kBusy : step;
    const Row& entry = input_->row();
    if (const Place* const after = context_.after_key();
        after != nullptr && Compare(entry.place, after->view(), false) <= 0)
      return Step::kBusy;
    row_.place = entry.place;
    row_.document = entry.document;
    return step;
  }

  void Foresee(size_t most, const Foreseen& add) override { input_->Foresee(most, add); }
  void Explain(v1::PlanStage* stage) const override { input_->Explain(stage); }

 private:
  // A scan of the documents is cheaper if most entries are those of other chunks. So it is if entries need their documents,
  // for missing fields or doubtful types.
  Step Reconsider() {
    if (std::exchange(knows_size_, true)) return Step::kStuck;
    const absl::StatusOr<CopySize> size = context_.source.size();
    if (!size.ok()) return context_.Fail(size.status());
    most_entries_ += std::min(kScanCost / kEntryCost * size->documents, kMostUnorderedEntries);
    most_fetches_ += std::min(size->documents, kMostUnorderedEntries) / kDocumentsForAFetch;
    return !scan_.helps && size->documents > kMostUnorderedEntries ? Step::kStuck : Step::kBusy;
  }

  Context& context_;
  const Scan& scan_;
  const std::unique_ptr<EntryReader> input_;
  // So much is allowed whatever the size of the copy is.
  int64_t most_entries_ = 1000;
  int64_t most_fetches_ = 50;
  bool knows_size_ = false;
};

}  // namespace

std::unique_ptr<Operator> ReadUnordered(Context* context, const Plan& plan) {
  return std::make_unique<UnorderedScan>(context, *plan.branches[0][0]);
}

}  // namespace terrane::search
