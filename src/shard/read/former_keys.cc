#include "shard/read/former_keys.h"

#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "shard/state/applier.h"

namespace terrane::shard {
namespace {

// The ranges are in order.
bool AnyRangeHas(const std::vector<KeyRange>& ranges, std::string_view key) {
  const auto range =
      std::ranges::partition_point(ranges, [key](const KeyRange& one) { return one.max && *one.max <= key; });
  return range != ranges.end() && range->Contains(key);
}

}  // namespace

FormerKeys::FormerKeys(const Core* core, const Search* search, std::shared_ptr<const search::Plans> plans,
                       search::Source source, std::unique_ptr<search::Operator> input)
    : core_(*core),
      search_(*search),
      changes_(core->applier->key_changes()),
      ownership_(core->applier->View()),
      plans_(std::move(plans)),
      source_(std::move(source)),
      input_(std::move(input)),
      reached_(source_.after.value_or(search::Place())) {
  if (!source_.ranges.empty() && reached_.shard_key < source_.ranges.front().min)
    reached_ = {"", source_.ranges.front().min, ""};
}

search::Step FormerKeys::Next() {
  using enum search::Step;
  const search::Step step = held_ ? *held_ : input_->Next();
  held_.reset();
  if (source_.ranges.empty() || (step != kRow && step != kPassed && step != kEnd)) return step;
  std::optional<DocumentPlace> until;
  if (step != kEnd) {
    until.emplace(input_->row().place.shard_key, input_->row().place.id);
  } else if (const std::optional<std::string>& end = source_.ranges.back().max) {
    until.emplace(*end, "");
  }
  std::vector<KeyChange> next =
      changes_.Departures(search_.collection, search_.began, {reached_.shard_key, reached_.id}, until, /*most=*/1);
  if (!next.empty()) {
    held_ = step;
    reached_ = {"", std::move(next[0].from), std::move(next[0].id)};
    const absl::StatusOr<bool> matches = Follow();
    status_ = matches.status();
    shown_ = &row_;
    return !matches.ok() ? kFailed : *matches ? kRow : kBusy;
  }
  if (step == kEnd) return step;
  shown_ = &input_->row();
  if (search::Compare(shown_->place, reached_.view(), /*descending_keys=*/false) > 0) reached_.Assign(shown_->place);
  return step == kRow && ComesAtFormerKey({shown_->place.shard_key, shown_->place.id}) ? kPassed : step;
}

absl::StatusOr<bool> FormerKeys::Follow() {
  const auto& [fields, from, id] = reached_;
  if (!AnyRangeHas(source_.ranges, from) || !AnyRangeHas(search_.visited, from)) return false;
  std::vector<std::string> keys = changes_.KeysAfter(search_.collection, {from, id}, search_.began);
  if (keys.empty()) return false;
  // The view may show an earlier moment, at least in its ranges. So the document can have any of its keys there.
  keys.insert(keys.begin(), from);
  std::optional<std::string> document;
  for (auto key = keys.begin(); key != keys.end() && !document; ++key) {
    stored_key_ = *key;
    if (const std::optional<CopyId> copy = CopyWith(stored_key_)) {
      TERRANE_ASSIGN_OR_RETURN(document, source_.view->GetDocument(*copy, stored_key_, id));
    }
  }
  if (document && stored_key_ == from) return false;  // the input has it
  if (const std::optional<CopyId> copy = CopyWith(stored_key_); copy && !document) {
    // At that moment it was outside of the ranges, and now it is within them.
    const auto present = core_.store->View(*copy, source_.view->reach());
    if (!present.ok()) return false;
    TERRANE_ASSIGN_OR_RETURN(document, (*present)->GetDocument(*copy, stored_key_, id));
  }
  if (!document) return false;
  document_ = *std::move(document);
  row_ = {.place = reached_.view(), .document = document_};
  return plans_->query.filter.Selects(document_, plans_->query.keeps_failures);
}

bool FormerKeys::ComesAtFormerKey(DocumentPlace place) const {
  const std::string former = changes_.KeyAt(search_.collection, place, search_.began);
  return former != place.first && AnyRangeHas(search_.visited, former) && CopyWith(former);
}

std::optional<CopyId> FormerKeys::CopyWith(std::string_view shard_key) const {
  const auto serves = [&](CopyId copy) {
    const OwnedChunk* const chunk = ownership_->At(copy, shard_key);
    return chunk != nullptr && chunk->collection == search_.collection && chunk->state != ChunkState::kImporting &&
           chunk->state != ChunkState::kReleased;
  };
  if (serves(source_.copy)) return source_.copy;
  for (const auto& [copy, chunks] : ownership_->copies()) {
    if (serves(copy)) return copy;
  }
  return std::nullopt;
}

}  // namespace terrane::shard
