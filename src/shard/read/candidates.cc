#include "shard/read/candidates.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "common/status.h"
#include "document/key_encoding.h"
#include "shard/request_gate.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

// Stands only on some of the documents of another cursor.
class SkippingCursor : public storage::DocumentCursor {
 public:
  explicit SkippingCursor(std::unique_ptr<storage::DocumentCursor> documents) : documents_(std::move(documents)) {}

  bool Valid() const override { return documents_->Valid(); }
  void Next() override {
    documents_->Next();
    Settle();
  }
  absl::Status status() const override { return documents_->status(); }
  std::string_view shard_key() const override { return documents_->shard_key(); }
  std::string_view id() const override { return documents_->id(); }
  std::string_view document() const override { return documents_->document(); }
  void Seek(std::string_view shard_key, std::string_view id) override {
    documents_->Seek(shard_key, id);
    Settle();
  }
  void SeekAfter(std::string_view shard_key, std::string_view id) override {
    documents_->SeekAfter(shard_key, id);
    Settle();
  }

 protected:
  // Moves to the next document that counts, unless the cursor stands on one.
  virtual void Settle() = 0;

  const std::unique_ptr<storage::DocumentCursor> documents_;
};

// Skips the documents between its ranges.
class RangesCursor final : public SkippingCursor {
 public:
  // `ranges` are in key order, do not overlap and are not empty. `documents` covers all of them.
  RangesCursor(std::unique_ptr<storage::DocumentCursor> documents, std::vector<KeyRange> ranges)
      : SkippingCursor(std::move(documents)), ranges_(std::move(ranges)) {
    Settle();
  }

  bool Valid() const override { return at_ < ranges_.size() && documents_->Valid(); }
  void Seek(std::string_view shard_key, std::string_view id) override {
    at_ = 0;
    SkippingCursor::Seek(shard_key, id);
  }
  void SeekAfter(std::string_view shard_key, std::string_view id) override {
    at_ = 0;
    SkippingCursor::SeekAfter(shard_key, id);
  }

 private:
  void Settle() override {
    while (documents_->Valid()) {
      const std::string_view key = documents_->shard_key();
      const auto ends_before = [key](const KeyRange& range) { return range.max && *range.max <= key; };
      if (at_ < ranges_.size() && ends_before(ranges_[at_])) {
        at_ = static_cast<size_t>(
            std::partition_point(ranges_.begin() + static_cast<ptrdiff_t>(at_), ranges_.end(), ends_before) -
            ranges_.begin());
      }
      if (at_ == ranges_.size() || ranges_[at_].min <= key) return;
      documents_->Seek(ranges_[at_].min, "");
    }
  }

  const std::vector<KeyRange> ranges_;
  size_t at_ = 0;  // the first range that does not end before the document
};

// Skips the documents whose `_id` is not listed. Documents are in order of their shard keys, and of their `_id`s among
// those with the same key.
class IdsCursor final : public SkippingCursor {
 public:
  // `ids`: encoded, in order.
  IdsCursor(std::unique_ptr<storage::DocumentCursor> documents, std::vector<std::string> ids)
      : SkippingCursor(std::move(documents)), ids_(std::move(ids)) {
    Settle();
  }

 private:
  static constexpr int kSteps = 8;  // a search costs about as much as so many steps

  void Settle() override {
    std::string key;  // of the documents that were passed in the last `steps` steps
    for (int steps = 0; documents_->Valid(); ++steps) {
      const auto next = std::lower_bound(ids_.begin(), ids_.end(), documents_->id());
      if (next != ids_.end() && *next == documents_->id()) return;
      if (documents_->shard_key() != key) {
        key = documents_->shard_key();
        steps = 0;
      }
      if (steps < kSteps) {
        documents_->Next();
        continue;
      }
      steps = 0;
      if (next != ids_.end()) {
        documents_->Seek(key, *next);
      } else if (const std::optional<std::string> after = document::PrefixEnd(key)) {
        documents_->Seek(*after, "");  // no shard key is the beginning of another one
      } else {
        documents_->Next();
      }
    }
  }

  const std::vector<std::string> ids_;
};

std::optional<IndexPlan> IndexFor(const document::Targets& targets, const document::Filter& filter,
                                  const IndexesOfCopy* indexes) {
  return indexes == nullptr || targets.shard_key || targets.ids ? std::nullopt : ChooseIndex(*indexes, filter);
}

// Whether a plan for one copy of a collection is also that for another one.
bool PlanAlike(const IndexesOfCopy* some, const IndexesOfCopy* others) {
  const auto state = [](const CopyIndex& index) {
    return std::tuple(index.id(), index.prefix(), index.HasAll(), index.record.arrays());
  };
  return some != nullptr && others != nullptr && some->schema_revision == others->schema_revision &&
         std::ranges::equal(some->indexes, others->indexes, {}, state, state);
}

std::unique_ptr<storage::DocumentCursor> CursorFor(const storage::ReadView& view, CopyId copy, const KeyRange& range,
                                                   const document::Targets& targets, bool has_indexes,
                                                   const std::optional<IndexPlan>& chosen, v1::SearchPlan* plan) {
  std::vector<KeyRange> ranges;
  for (const KeyRange& target : targets.ranges) {
    KeyRange common = target.Intersect(range);
    if (!common.Empty()) ranges.push_back(std::move(common));
  }
  // Nothing can match, so use an empty range.
  if (ranges.empty()) return view.Documents(copy, {range.min, range.min}, /*for_scan=*/true);
  const auto explain = [plan](const char* why) {
    if (plan != nullptr) plan->set_why(why);
  };
  if (targets.shard_key || targets.ids) {
    explain(targets.shard_key ? "the filter names the shard key" : "the filter names _id");
  } else if (!has_indexes) {
    explain("there is no index");
  } else if (chosen) {
    if (auto cursor = LookUp(view, copy, range, *chosen, plan)) return cursor;
  } else {
    explain("the filter has no condition that an index could use");
  }
  std::unique_ptr<storage::DocumentCursor> cursor;
  if (ranges.size() == 1) {
    cursor = view.Documents(copy, ranges[0], /*for_scan=*/!targets.ids || !targets.shard_key);
  } else {
    const KeyRange all{ranges.front().min, ranges.back().max};
    cursor = std::make_unique<RangesCursor>(view.Documents(copy, all), std::move(ranges));
  }
  if (targets.ids) cursor = std::make_unique<IdsCursor>(std::move(cursor), *targets.ids);
  return cursor;
}

}  // namespace

absl::StatusOr<document::ShardKeyPattern> PatternOf(const Core& core, CopyId copy) {
  const auto ownership = core.applier->View();
  const auto chunks = ownership->OfCopy(copy);
  if (chunks.empty()) return Unavailable("the copy is no longer on this shard");
  if (chunks.front()->shard_key.empty()) return document::ShardKeyPattern();
  return document::ShardKeyPattern::Parse(chunks.front()->shard_key);
}

std::unique_ptr<storage::DocumentCursor> Candidates(const storage::ReadView& view, CopyId copy, const KeyRange& range,
                                                    const document::ShardKeyPattern& pattern,
                                                    const document::Filter& filter, const IndexesOfCopy* indexes,
                                                    v1::SearchPlan* plan) {
  const document::Targets targets = pattern.FilterTargets(filter);
  return CursorFor(view, copy, range, targets, indexes != nullptr, IndexFor(targets, filter, indexes), plan);
}

absl::StatusOr<std::unique_ptr<storage::DocumentCursor>> CandidatesAfter(
    const Core& core, const storage::ReadView& view, CopyId copy, const KeyRange& range, const document::Filter& filter,
    std::string_view resume, std::string_view hint, v1::SearchPlan* plan, SearchMemory* memory) {
  SearchMemory own;
  auto& [index_changes, pattern, targets, planned, chosen] = memory != nullptr ? *memory : own;
  // If the copy has moved away since the ownership was checked, its shard key is no longer known here. The view still
  // contains it, so read the whole range.
  if (!pattern.ok()) pattern = PatternOf(core, copy);
  TERRANE_ASSIGN_OR_RETURN(auto indexes, IndexesIn(core, view, copy, index_changes));
  TERRANE_ASSIGN_OR_RETURN(indexes, WithHint(std::move(indexes), hint));
  if (pattern.ok() && !targets) targets = pattern->FilterTargets(filter);
  if (targets && !PlanAlike(planned.get(), indexes.get())) {
    planned = std::move(indexes);
    chosen = IndexFor(*targets, filter, planned.get());
  }
  auto cursor = targets ? CursorFor(view, copy, range, *targets, planned != nullptr, chosen, plan)
                        : view.Documents(copy, range, /*for_scan=*/true);
  if (!resume.empty()) {
    TERRANE_ASSIGN_OR_RETURN(const routing::ResumeKey from, DecodeResume(resume));
    cursor->SeekAfter(from.shard_key, from.id);
  }
  return cursor;
}

}  // namespace terrane::shard
