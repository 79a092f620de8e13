#include "shard/transaction/overlay_view.h"

#include <deque>
#include <set>

#include "ownership/state_records.h"
#include "rpc/transaction_errors.h"
#include "shard/transaction/overlay_cursors.h"

namespace terrane::shard {
namespace {

// The items whose key has this part in the range.
std::span<const OverlayItem> ItemsIn(std::span<const OverlayItem> items, size_t part, const KeyRange& range) {
  const auto begin = std::partition_point(items.begin(), items.end(),
                                          [&](const OverlayItem& item) { return item.key[part] < range.min; });
  return {begin, std::partition_point(begin, items.end(),
                                      [&](const OverlayItem& item) { return range.Contains(item.key[part]); })};
}

// The overlay of a whole copy, which only searches need. Its parts are made when they are first used.
class WholeOverlay {
 public:
  WholeOverlay(CopyId copy, const History& history, uint64_t time, OwnChanges own) : replaced(std::move(own)) {
    status = history.VisitAfter(copy, time, [this](const DocumentPlace& place, const History::Version& version) {
      if (replaced.contains(place)) return;
      versions_.push_back(version);
      replaced[{Keep(place.first), Keep(place.second)}] = version != nullptr ? *version : std::string_view();
    });
    for (const auto& [place, document] : replaced) {
      if (!document.empty()) documents.push_back({{"", place.first, place.second}, document});
    }
  }

  void LoadIndexes(const storage::ReadView& stored, CopyId copy) {
    if (!std::exchange(has_indexes_, true)) status.Update(AddIndexes(stored, copy));
  }

  // After LoadIndexes.
  std::span<const OverlayItem> EntriesOf(uint32_t index) {
    if (sorted_.insert(index).second) std::ranges::sort(entries_[index], {}, &OverlayItem::key);
    return entries_[index];
  }

  absl::Status status;
  OverlayDocuments replaced;
  std::vector<OverlayItem> documents;
  std::optional<std::string> indexes_record;  // after LoadIndexes

 private:
  std::string_view Keep(std::string_view text) { return texts_.emplace_back(text); }

  absl::Status AddIndexes(const storage::ReadView& stored, CopyId copy) {
    TERRANE_ASSIGN_OR_RETURN(indexes_record, stored.GetState(IndexesRecord(copy)));
    if (!indexes_record || documents.empty()) return absl::OkStatus();
    TERRANE_ASSIGN_OR_RETURN(const auto parsed, ParseIndexes(*indexes_record));
    IndexesOfCopy indexes = *parsed;
    for (CopyIndex& index : indexes.indexes) {
      if (index.HasAll()) TERRANE_RETURN_IF_ERROR(AddEntries(&index));
    }
    indexes_record = indexes.Save().SerializeAsString();
    return absl::OkStatus();
  }

  absl::Status AddEntries(CopyIndex* index) {
    std::vector<OverlayItem>& items = entries_[index->prefix()];
    for (const OverlayItem& one : documents) {
      const auto made = index->key->EntriesOf(one.document);
      if (!made.ok()) return rpc::SnapshotUnavailable(StrCat("the ", index->Name(), " is newer than the transaction"));
      // The overlay may have the first array in this index. Bounds that are right for single values would miss it.
      index->AddArrays(made->array_fields);
      for (const std::string& values : made->values) items.push_back({{Keep(values), one.key[1], one.key[2]}, {}});
    }
    return absl::OkStatus();
  }

  bool has_indexes_ = false;
  std::map<uint32_t, std::vector<OverlayItem>> entries_;  // by index
  std::set<uint32_t> sorted_;
  std::deque<std::string> texts_;  // the public fields refer to these two
  std::vector<History::Version> versions_;
};

class ViewAtTime final : public storage::ReadView {
 public:
  using Found = absl::StatusOr<std::optional<std::string>>;

  ViewAtTime(std::shared_ptr<const ReadView> stored, CopyId copy, const History* history, uint64_t time,
             const OwnChanges* own)
      : stored_(std::move(stored)), copy_(copy), history_(*history), time_(time), own_(*own) {}

  Found GetDocument(CopyId copy, std::string_view shard_key, std::string_view id) const override {
    if (const auto own = own_.find({shard_key, id}); own != own_.end()) {
      if (own->second.empty()) return std::nullopt;
      return std::string(own->second);
    }
    TERRANE_ASSIGN_OR_RETURN(const auto old, history_.At(copy, {shard_key, id}, time_));
    if (!old) return stored_->GetDocument(copy, shard_key, id);
    if (*old == nullptr) return std::nullopt;
    return **old;
  }
  bool WouldWaitFor(CopyId copy, std::string_view shard_key, std::string_view id) const override {
    return stored_->WouldWaitFor(copy, shard_key, id);
  }
  absl::Status Prefetch(const storage::PrefetchList& list) const override { return stored_->Prefetch(list); }

  std::unique_ptr<storage::DocumentCursor> Documents(CopyId copy, const KeyRange& range, bool for_scan) const override {
    return Merge(stored_->Documents(copy, range, for_scan), range, /*backward=*/false);
  }
  std::unique_ptr<storage::DocumentCursor> DocumentsForQuery(CopyId copy, const KeyRange& range) const override {
    return Merge(stored_->DocumentsForQuery(copy, range), range, /*backward=*/false);
  }
  std::unique_ptr<storage::DocumentCursor> DocumentsBackward(CopyId copy, const KeyRange& range) const override {
    return Merge(stored_->DocumentsBackward(copy, range), range, /*backward=*/true);
  }

  std::unique_ptr<storage::IndexCursor> IndexEntries(CopyId copy, uint32_t index, const KeyRange& values,
                                                     bool backward) const override {
    Whole().LoadIndexes(*stored_, copy_);
    return std::make_unique<MergedEntries>(whole_, whole_->status, stored_->IndexEntries(copy, index, values, backward),
                                           &whole_->replaced, ItemsIn(whole_->EntriesOf(index), 0, values), backward);
  }

  Found GetState(std::string_view name) const override {
    if (name != IndexesRecord(copy_)) return stored_->GetState(name);
    Whole().LoadIndexes(*stored_, copy_);
    TERRANE_RETURN_IF_ERROR(whole_->status);
    return whole_->indexes_record;
  }

  Found GetRetry(CopyId, std::string_view, std::string_view, std::string_view, int64_t) const override {
    return std::nullopt;
  }
  absl::StatusOr<std::vector<storage::FoundRetry>> FindRetry(std::span<const CopyId>, std::string_view,
                                                             int64_t) const override {
    return std::vector<storage::FoundRetry>();
  }
  std::unique_ptr<storage::RetryCursor> RetriesOf(CopyId copy, std::string_view session, int64_t statement,
                                                  const KeyRange& range) const override {
    return stored_->RetriesOf(copy, session, statement, {range.min, range.min});
  }
  std::unique_ptr<storage::RetryCursor> Retries(CopyId copy, const KeyRange& range) const override {
    return stored_->Retries(copy, {range.min, range.min});
  }

  storage::Reach reach() const override { return stored_->reach(); }
  Position AppliedPosition() const override { return stored_->AppliedPosition(); }
  Position FirstOplogPosition() const override { return stored_->FirstOplogPosition(); }
  Found GetOplog(Position position) const override { return stored_->GetOplog(position); }
  absl::StatusOr<std::unique_ptr<storage::OplogCursor>> Oplog(Position from) const override {
    return stored_->Oplog(from);
  }

 private:
  // A search over many copies would index all changes for each of them. Those of other copies do no other harm.
  OwnChanges OwnOfCopy() const {
    constexpr size_t kFewOwnChanges = 16;
    if (own_.size() <= kFewOwnChanges) return own_;
    const absl::StatusOr<Ownership> ownership = LoadOwnership(*stored_, copy_);
    if (!ownership.ok()) return own_;
    OwnChanges own;
    for (const OwnedChunk* chunk : ownership->OfCopy(copy_)) {
      const KeyRange& keys = chunk->range;
      own.insert(own_.lower_bound({keys.min, ""}), keys.max ? own_.lower_bound({*keys.max, ""}) : own_.end());
    }
    return own;
  }

  WholeOverlay& Whole() const {
    if (whole_ == nullptr) whole_ = std::make_shared<WholeOverlay>(copy_, history_, time_, OwnOfCopy());
    return *whole_;
  }

  std::unique_ptr<storage::DocumentCursor> Merge(std::unique_ptr<storage::DocumentCursor> stored, const KeyRange& range,
                                                 bool backward) const {
    const WholeOverlay& whole = Whole();
    return std::make_unique<MergedDocuments>(whole_, whole.status, std::move(stored), &whole.replaced,
                                             ItemsIn(whole.documents, 1, range), backward);
  }

  const std::shared_ptr<const ReadView> stored_;
  const CopyId copy_;
  const History& history_;
  const uint64_t time_;
  const OwnChanges& own_;
  mutable std::shared_ptr<WholeOverlay> whole_;
};

}  // namespace

std::shared_ptr<const storage::ReadView> OverlayView(std::shared_ptr<const storage::ReadView> stored, CopyId copy,
                                                     const History* history, uint64_t time, const OwnChanges* own) {
  return std::make_shared<ViewAtTime>(std::move(stored), copy, history, time, own);
}

}  // namespace terrane::shard
