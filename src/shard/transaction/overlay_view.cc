#include "shard/transaction/overlay_view.h"

#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "shard/read/copy_schema.h"
#include "shard/transaction/overlay_cursors.h"

namespace terrane::shard {
namespace {

// Reads of single documents need no list of all changes.
class SnapshotOverlay final : public Overlay {
 public:
  SnapshotOverlay(History* history, CollectionId collection, uint64_t time, storage::Reach reach)
      : history_(*history), collection_(collection), time_(time), reach_(reach) {}

  absl::StatusOr<Version> Find(const DocumentPlace& place) override {
    if (all_ != nullptr) return all_->Find(place);
    TERRANE_ASSIGN_OR_RETURN(const SharedVersion old, history_.FirstAfter(collection_, place, time_, reach_));
    return DocumentOf(old);
  }
  absl::StatusOr<ArrayFields> Index(const IndexesOfCopy& indexes) override {
    TERRANE_RETURN_IF_ERROR(LoadAll());
    return all_->Index(indexes);
  }
  absl::StatusOr<std::unique_ptr<Candidates>> CandidatesOf(uint32_t index) override {
    TERRANE_RETURN_IF_ERROR(LoadAll());
    return all_->CandidatesOf(index);
  }

 private:
  absl::Status LoadAll() {
    if (all_ != nullptr) return absl::OkStatus();
    TERRANE_ASSIGN_OR_RETURN(all_, history_.OverlayAt(collection_, time_, reach_));
    return absl::OkStatus();
  }

  History& history_;
  const CollectionId collection_;
  const uint64_t time_;
  const storage::Reach reach_;
  std::shared_ptr<Overlay> all_;
};

class OverlaidView final : public storage::ReadView {
 public:
  using Found = absl::StatusOr<std::optional<std::string>>;

  OverlaidView(const Core* core, std::shared_ptr<const ReadView> below, CopyId copy, std::shared_ptr<Overlay> overlay,
               bool finds_retries)
      : core_(*core),
        below_(std::move(below)),
        copy_(copy),
        overlay_(std::move(overlay)),
        finds_retries_(finds_retries) {}

  Found GetDocument(CopyId copy, std::string_view shard_key, std::string_view id) const override {
    TERRANE_ASSIGN_OR_RETURN(const Overlay::Version version, overlay_->Find({shard_key, id}));
    if (version == nullptr) return below_->GetDocument(copy, shard_key, id);
    if (version->empty()) return std::nullopt;
    return *version;
  }
  bool WouldWaitFor(CopyId copy, std::string_view shard_key, std::string_view id,
                    std::string* /*document*/) const override {
    std::string stored;  // the transaction may see another version
    return below_->WouldWaitFor(copy, shard_key, id, &stored);
  }
  absl::Status Prefetch(const storage::PrefetchList& list) const override { return below_->Prefetch(list); }

  std::unique_ptr<storage::DocumentCursor> Documents(CopyId copy, const KeyRange& range, bool for_scan) const override {
    return Merge<MergedDocuments>(below_->Documents(copy, range, for_scan), nullptr, range, /*backward=*/false);
  }
  std::unique_ptr<storage::DocumentCursor> DocumentsForQuery(CopyId copy, const KeyRange& range) const override {
    return Merge<MergedDocuments>(below_->DocumentsForQuery(copy, range), nullptr, range, /*backward=*/false);
  }
  std::unique_ptr<storage::DocumentCursor> DocumentsBackward(CopyId copy, const KeyRange& range) const override {
    return Merge<MergedDocuments>(below_->DocumentsBackward(copy, range), nullptr, range, /*backward=*/true);
  }

  std::unique_ptr<storage::IndexCursor> IndexEntries(CopyId copy, uint32_t prefix, const KeyRange& values,
                                                     bool backward) const override {
    auto stored = below_->IndexEntries(copy, prefix, values, backward);
    const absl::StatusOr<const CopyIndex*> index = IndexWith(prefix);
    if (index.ok()) return Merge<MergedEntries>(std::move(stored), *index, values, backward);
    OverlaidRange failed;
    failed.status = index.status();
    return std::make_unique<MergedEntries>(std::move(stored), std::move(failed));
  }

  // The overlay may have the first array in an index. Bounds that are right for single values would miss it.
  Found GetState(std::string_view name) const override {
    if (name != IndexesRecord(copy_)) return below_->GetState(name);
    TERRANE_RETURN_IF_ERROR(LoadIndexes());
    const auto knows = [this](const CopyIndex& index) { return index.KnowsArrays(arrays_[index.id()]); };
    if (indexes_ == nullptr || std::ranges::all_of(indexes_->indexes, knows)) return below_->GetState(name);
    IndexesOfCopy widened = *indexes_;
    for (CopyIndex& index : widened.indexes) index.AddArrays(arrays_[index.id()]);
    return widened.Save().SerializeAsString();
  }

  Found GetRetry(CopyId copy, std::string_view shard_key, std::string_view id, std::string_view session,
                 int64_t statement) const override {
    if (finds_retries_ && copy == storage::kCopyOfShard)
      return below_->GetRetry(copy, shard_key, id, session, statement);
    return std::nullopt;
  }
  absl::StatusOr<std::vector<storage::FoundRetry>> FindRetry(std::span<const CopyId> copies, std::string_view session,
                                                             int64_t statement) const override {
    return finds_retries_ ? below_->FindRetry(copies, session, statement) : std::vector<storage::FoundRetry>();
  }
  std::unique_ptr<storage::RetryCursor> RetriesOf(CopyId copy, std::string_view session, int64_t statement,
                                                  const KeyRange& range) const override {
    return below_->RetriesOf(copy, session, statement, {range.min, range.min});
  }
  std::unique_ptr<storage::RetryCursor> Retries(CopyId copy, const KeyRange& range) const override {
    return below_->Retries(copy, {range.min, range.min});
  }

  storage::Reach reach() const override { return below_->reach(); }
  Position AppliedPosition() const override { return below_->AppliedPosition(); }
  Position FirstOplogPosition() const override { return below_->FirstOplogPosition(); }
  Found GetOplog(Position position) const override { return below_->GetOplog(position); }
  absl::StatusOr<std::unique_ptr<storage::OplogCursor>> Oplog(Position from) const override {
    return below_->Oplog(from);
  }

 private:
  absl::Status LoadIndexes() const {
    if (has_indexes_) return absl::OkStatus();
    TERRANE_ASSIGN_OR_RETURN(indexes_, IndexesIn(core_, *below_, copy_));
    if (indexes_ != nullptr) {
      TERRANE_ASSIGN_OR_RETURN(arrays_, overlay_->Index(*indexes_));
    }
    has_indexes_ = true;
    return absl::OkStatus();
  }

  absl::StatusOr<const CopyIndex*> IndexWith(uint32_t prefix) const {
    TERRANE_RETURN_IF_ERROR(LoadIndexes());
    for (const CopyIndex& index : indexes_ != nullptr ? indexes_->indexes : std::span<const CopyIndex>()) {
      if (index.prefix() == prefix && index.HasAll()) return &index;
    }
    return Unavailable("an index was dropped during the request");
  }

  template <typename Merged, typename Cursor>
  std::unique_ptr<Cursor> Merge(std::unique_ptr<Cursor> stored, const CopyIndex* index, const KeyRange& range,
                                bool backward) const {
    absl::StatusOr<std::unique_ptr<Candidates>> candidates = overlay_->CandidatesOf(index != nullptr ? index->id() : 0);
    if (candidates.ok() && *candidates == nullptr) return stored;
    const absl::Status status = candidates.status();
    return std::make_unique<Merged>(std::move(stored),
                                    OverlaidRange{overlay_, std::move(candidates).value_or(nullptr), range, backward,
                                                  index != nullptr ? index->key : nullptr, status});
  }

  const Core& core_;
  const std::shared_ptr<const ReadView> below_;
  const CopyId copy_;
  const std::shared_ptr<Overlay> overlay_;
  const bool finds_retries_;
  mutable bool has_indexes_ = false;
  mutable std::shared_ptr<const IndexesOfCopy> indexes_;  // null: there are none
  mutable Overlay::ArrayFields arrays_;
};

}  // namespace

std::shared_ptr<Overlay> OverlayOfSnapshot(History* history, CollectionId collection, uint64_t time,
                                           storage::Reach reach) {
  return std::make_shared<SnapshotOverlay>(history, collection, time, reach);
}

std::shared_ptr<const storage::ReadView> OverlayView(const Core* core, std::shared_ptr<const storage::ReadView> below,
                                                     CopyId copy, std::shared_ptr<Overlay> overlay,
                                                     bool finds_retries) {
  return std::make_shared<OverlaidView>(core, std::move(below), copy, std::move(overlay), finds_retries);
}

}  // namespace terrane::shard
