#include "shard/read/index_lookup.h"

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "common/status.h"
#include "rpc/status.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

constexpr size_t kMostBounds = 10;  // that are explained

using Place = std::pair<std::string, std::string>;  // encoded shard key, encoded id

// Reads the documents at certain places.
class PlacesCursor final : public storage::DocumentCursor {
 public:
  // `places` are in order, each once.
  PlacesCursor(const storage::ReadView& view, CopyId copy, std::vector<Place> places, absl::Status status)
      : view_(view), copy_(copy), places_(std::move(places)), status_(std::move(status)) {
    Settle();
  }

  bool Valid() const override { return document_.has_value(); }
  void Next() override {
    ++at_;
    Settle();
  }
  absl::Status status() const override { return status_; }
  std::string_view shard_key() const override { return places_[at_].first; }
  std::string_view id() const override { return places_[at_].second; }
  std::string_view document() const override { return *document_; }
  void Seek(std::string_view shard_key, std::string_view id) override {
    MoveTo(std::ranges::lower_bound(places_, Place(shard_key, id)));
  }
  void SeekAfter(std::string_view shard_key, std::string_view id) override {
    MoveTo(std::ranges::upper_bound(places_, Place(shard_key, id)));
  }

 private:
  void MoveTo(std::vector<Place>::const_iterator place) {
    at_ = static_cast<size_t>(place - places_.begin());
    Settle();
  }
  void Settle() {
    document_.reset();
    for (; status_.ok() && at_ < places_.size(); ++at_) {
      auto found = view_.GetDocument(copy_, places_[at_].first, places_[at_].second);
      if (!found.ok()) {
        status_ = found.status();
        return;
      }
      document_ = *std::move(found);
      if (document_) return;
    }
  }

  const storage::ReadView& view_;
  const CopyId copy_;
  const std::vector<Place> places_;
  absl::Status status_;
  size_t at_ = 0;
  std::optional<std::string> document_;
};

void ExplainRefusal(const IndexPlan& plan, size_t visited, size_t most, v1::SearchPlan* explained) {
  explained->set_entries(static_cast<int64_t>(visited));
  explained->set_why(StrCat("index ", plan.index->record.definition().name(), " leads to more than ", most,
                            " documents, and then reading all of them costs less"));
}

void ExplainUse(const IndexPlan& plan, size_t visited, v1::SearchPlan* explained) {
  explained->set_index(plan.index->record.definition().name());
  explained->set_entries(static_cast<int64_t>(visited));
  explained->set_why(StrCat("the index has the narrowest bounds: ", plan.search.pinned, " of its ",
                            plan.index->key->parts().size(), " fields have certain values",
                            plan.search.bounded ? ", and the next one has a limit" : ""));
  for (size_t i = 0; i < std::min(plan.search.ranges.size(), kMostBounds); ++i) {
    explained->add_bounds(plan.index->key->Describe(plan.search.ranges[i].min));
  }
}

}  // namespace

absl::StatusOr<std::shared_ptr<const IndexesOfCopy>> IndexesIn(const Core& core, const storage::ReadView& view,
                                                               CopyId copy, std::optional<uint64_t> changes_before) {
  const std::shared_ptr<const IndexesOfCopy> latest = core.applier->IndexesOf(copy);
  if (latest == nullptr || latest->indexes.empty()) return nullptr;
  if (changes_before == core.applier->IndexChanges() && *changes_before % 2 == 0) return latest;
  TERRANE_ASSIGN_OR_RETURN(const auto record, view.GetState(IndexesRecord(copy)));
  if (!record) return nullptr;
  if (*record == latest->saved) return latest;
  return ParseIndexes(*record);
}

absl::StatusOr<std::shared_ptr<const IndexesOfCopy>> WithHint(std::shared_ptr<const IndexesOfCopy> indexes,
                                                              std::string_view hint) {
  if (hint.empty()) return indexes;
  if (hint == "$natural") return nullptr;
  const auto refuse = [hint](std::string_view why) {
    return rpc::WithReason(InvalidArgument("hint: ", why, " \"", hint, "\""), v1::ErrorDetail::BAD_FILTER);
  };
  if (indexes == nullptr) return refuse("there is no index");
  const auto named = std::ranges::find_if(
      indexes->indexes, [&](const CopyIndex& index) { return index.record.definition().name() == hint; });
  if (named == indexes->indexes.end()) return refuse("there is no index");
  if (!named->HasAll()) return refuse("this index is not complete yet:");
  auto only = std::make_shared<IndexesOfCopy>();
  only->collection = indexes->collection;
  only->schema_revision = indexes->schema_revision;
  only->indexes = {*named};
  return only;
}

std::optional<IndexPlan> ChooseIndex(const IndexesOfCopy& indexes, const document::Filter& filter) {
  std::optional<IndexPlan> best;
  // More certain values first, then a bound, then fewer ranges.
  const auto rank = [](const IndexPlan& plan) {
    return std::tuple(plan.search.pinned, plan.search.bounded, -static_cast<int64_t>(plan.search.ranges.size()));
  };
  for (const CopyIndex& index : indexes.indexes) {
    if (!index.HasAll() || index.record.definition().hidden()) continue;
    auto search = index.key->SearchFor(filter, index.record.arrays());
    if (!search) continue;
    IndexPlan plan{&index, *std::move(search)};
    if (!best || rank(plan) > rank(*best)) best = std::move(plan);
  }
  return best;
}

std::unique_ptr<storage::DocumentCursor> LookUp(const storage::ReadView& view, CopyId copy, const KeyRange& range,
                                                const IndexPlan& plan, v1::SearchPlan* explained, size_t most) {
  if (view.reach() != storage::Reach::kDisk) most = std::min(most, kFewLookups);
  if (plan.search.ranges.size() > most) return nullptr;
  std::vector<Place> places;
  size_t visited = 0;
  absl::Status status;
  for (const KeyRange& values : plan.search.ranges) {
    auto entry = view.IndexEntries(copy, plan.index->prefix(), values);
    for (; entry->Valid(); entry->Next()) {
      if (++visited > most) {
        if (explained != nullptr) ExplainRefusal(plan, visited, most, explained);
        return nullptr;
      }
      // The copy can have other chunks, or parts that have moved away.
      if (range.Contains(entry->shard_key())) places.emplace_back(entry->shard_key(), entry->id());
    }
    status = entry->status();
    if (!status.ok()) break;
  }
  if (explained != nullptr) ExplainUse(plan, visited, explained);
  if (places.size() > 1) {
    std::ranges::sort(places);
    places.erase(std::unique(places.begin(), places.end()), places.end());
  }
  return std::make_unique<PlacesCursor>(view, copy, std::move(places), std::move(status));
}

}  // namespace terrane::shard
