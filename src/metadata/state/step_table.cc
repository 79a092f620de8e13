#include "metadata/state/step_table.h"

#include <algorithm>
#include <utility>

namespace terrane::metadata {

const v1::CatalogStep* StepTable::Find(uint64_t id) const {
  const auto found = open_.find(id);
  return found == open_.end() ? nullptr : &found->second;
}

const v1::CatalogStep* StepTable::OfTransaction(const v1::RetryId& transaction) const {
  const auto is_wanted = [&transaction](const v1::CatalogStep& step) {
    return step.has_transaction() && step.transaction().session() == transaction.session() &&
           step.transaction().statement() == transaction.statement();
  };
  for (const auto& [id, step] : open_) {
    if (is_wanted(step)) return &step;
  }
  const auto undone = std::ranges::find_if(undone_, is_wanted);
  return undone == undone_.end() ? nullptr : &*undone;
}

const v1::CatalogStep* StepTable::OfRestore() const {
  for (const auto& [id, step] : open_) {
    if (step.kind() == v1::CatalogStep::RESTORE) return &step;
  }
  return nullptr;
}

std::vector<const v1::CatalogStep*> StepTable::CreatorsOf(uint32_t collection) const {
  std::vector<const v1::CatalogStep*> creators;
  for (const auto& [id, step] : open_) {
    if (step.kind() != v1::CatalogStep::TRANSACTION) continue;
    const v1::CatalogStep::Part* const part = PartOf(step, collection);
    if (part != nullptr && part->role() == v1::CatalogStep::Part::CREATED) creators.push_back(&step);
  }
  return creators;
}

bool StepTable::IsUncommitted(uint32_t collection, uint32_t index) const {
  return std::ranges::any_of(open_, [&](const auto& one) {
    if (one.second.kind() != v1::CatalogStep::TRANSACTION) return false;
    const v1::CatalogStep::Part* const part = PartOf(one.second, collection);
    return part != nullptr && std::ranges::count(part->indexes(), index) > 0;
  });
}

v1::CatalogStep StepTable::End(uint64_t id, v1::CatalogStep::Stage stage) {
  v1::CatalogStep step = std::move(open_.extract(id).mapped());
  step.set_stage(stage);
  if (step.kind() != v1::CatalogStep::TRANSACTION || stage != v1::CatalogStep::UNDONE) return step;
  undone_.emplace_back(step).clear_parts();
  if (undone_.size() > kKeptUndoneTransactions) undone_.pop_front();
  return step;
}

void StepTable::Save(v1::MetadataState* proto) const {
  for (const auto& [id, step] : open_) *proto->add_steps() = step;
  proto->mutable_steps()->Add(undone_.begin(), undone_.end());
}

void StepTable::Load(const v1::MetadataState& proto) {
  for (const v1::CatalogStep& step : proto.steps())
    (step.stage() == v1::CatalogStep::UNDONE ? undone_.emplace_back() : open_[step.id()]) = step;
}

const v1::CatalogStep::Part* PartOf(const v1::CatalogStep& step, uint32_t collection) {
  const auto part = std::ranges::find(step.parts(), collection, &v1::CatalogStep::Part::collection_id);
  return part == step.parts().end() ? nullptr : &*part;
}

bool IsBare(const v1::Collection& collection) {
  return collection.options().ByteSizeLong() == 0 && collection.indexes().empty();
}

}  // namespace terrane::metadata
