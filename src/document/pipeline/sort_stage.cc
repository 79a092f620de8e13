// $sort: keeps all documents, or only those that the stages after it need.
#include <memory>
#include <string_view>

#include "common/base/status.h"
#include "document/pipeline/sorter.h"
#include "document/pipeline/stage.h"

namespace terrane::query {
namespace {

class SortStage : public Stage {
 public:
  SortStage(const Step& step, RunState* state, Stage* next)
      : Stage(next),
        order_(step.As<Sort>()->order),
        collation_(state->collation()),
        sorter_(state, step.label, step.needed) {}

  absl::Status Add(std::string_view document) override {
    collation_.SetKey(order_, document, &key_);
    return sorter_.Add(key_, document);
  }

  absl::StatusOr<bool> Next() override {
    if (!next_->wants_more()) return false;
    TERRANE_ASSIGN_OR_RETURN(const Sorter::Entry* const entry, sorter_.Next());
    if (entry == nullptr) return false;
    TERRANE_RETURN_IF_ERROR(next_->Add(entry->value));
    return true;
  }

  bool wants_more() const override { return true; }

 private:
  const document::SortOrder& order_;
  const document::Collation collation_;
  Sorter sorter_;
  std::string key_;
};

}  // namespace

std::unique_ptr<Stage> MakeSortStage(const Step& step, RunState* state, Stage* next) {
  return std::make_unique<SortStage>(step, state, next);
}

}  // namespace terrane::query
