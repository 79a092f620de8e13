// Cursors that merge what a view has with an overlay. Private to overlay_view.cc.
#pragma once

#include <algorithm>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "shard/history/overlay.h"
#include "storage/read_view.h"

namespace terrane::shard {

// What a cursor goes through.
struct OverlaidRange {
  std::shared_ptr<Overlay> overlay;
  std::unique_ptr<Candidates> candidates;
  KeyRange range;  // of the values; for documents, of the shard keys
  bool backward = false;
  std::shared_ptr<const document::IndexKey> index;  // null for documents
  absl::Status status;                              // an error ends the cursor at once, and it needs nothing else
};

// Goes through the stored places and the candidates together, and asks the overlay what holds at each. It looks no further
// ahead than its next result.
template <typename Cursor>
class MergingCursor : public Cursor {
 public:
  MergingCursor(std::unique_ptr<Cursor> stored, OverlaidRange range)
      : stored_(std::move(stored)), range_(std::move(range)) {
    if (!range_.status.ok()) return;
    SeekCandidate(std::nullopt, /*after=*/false);
    Settle();
  }

  bool Valid() const override { return range_.status.ok() && (at_stored_ || at_candidate_); }
  void Next() override {
    Step();
    Settle();
  }
  absl::Status status() const override { return range_.status; }
  std::string_view shard_key() const override { return place_.shard_key; }
  std::string_view id() const override { return place_.id; }

 protected:
  // Moves to the place, or past it, in the cursor's direction. `seek_stored` does the same for the stored cursor.
  void SeekBoth(const EntryPlace& given, bool after, const auto& seek_stored) {
    if (!range_.status.ok()) return;
    // The place may refer to this cursor.
    const std::string values(given.values), shard_key(given.shard_key), id(given.id);
    const EntryPlace place{values, shard_key, id};
    SeekCandidate(place, after);
    seek_stored(place);
    Settle();
  }

  const std::unique_ptr<Cursor> stored_;
  EntryPlace place_;
  Overlay::Version version_;  // of the document at place_

 private:
  static constexpr bool kOfIndex = std::is_same_v<Cursor, storage::IndexCursor>;

  static EntryPlace BoundAt(std::string_view key) {
    return kOfIndex ? EntryPlace{key, "", ""} : EntryPlace{"", key, ""};
  }

  void SeekCandidate(const std::optional<EntryPlace>& place, bool after) {
    Candidates& candidates = *range_.candidates;
    const EntryPlace first = BoundAt(range_.range.min);
    const std::optional<EntryPlace> end = range_.range.max ? std::optional(BoundAt(*range_.range.max)) : std::nullopt;
    if (!range_.backward && (!place || *place < first)) return candidates.Seek(first);
    if (range_.backward && (!place || (end && *place >= *end))) return candidates.SeekBefore(end);
    candidates.Seek(*place);
    const bool is_there = candidates.Valid() && candidates.place() == *place;
    if (!range_.backward && is_there && after) candidates.Next();
    if (range_.backward && (!is_there || after) && candidates.status().ok()) candidates.SeekBefore(place);
  }

  void Step() {
    if (at_candidate_) range_.backward ? range_.candidates->SeekBefore(place_) : range_.candidates->Next();
    if (at_stored_) stored_->Next();
  }

  // Chooses the nearer one of the two cursors, or both.
  void Look() {
    const Candidates& candidates = *range_.candidates;
    at_stored_ = stored_->Valid();
    at_candidate_ = candidates.Valid();
    if (!at_stored_) range_.status.Update(stored_->status());
    if (!at_candidate_) range_.status.Update(candidates.status());
    if (at_stored_) place_ = {"", stored_->shard_key(), stored_->id()};
    if constexpr (kOfIndex) place_.values = at_stored_ ? stored_->values() : "";
    if (!at_candidate_) return;
    const EntryPlace candidate = candidates.place();
    at_candidate_ = range_.range.Contains(kOfIndex ? candidate.values : candidate.shard_key) &&
                    (!at_stored_ || (range_.backward ? candidate >= place_ : candidate <= place_));
    if (!at_candidate_) return;
    at_stored_ = at_stored_ && candidate == place_;
    place_ = candidate;
  }

  bool IsShown() {
    version_ = nullptr;
    if (!kOfIndex && !at_candidate_) return true;
    absl::StatusOr<Overlay::Version> found = range_.overlay->Find({place_.shard_key, place_.id});
    range_.status.Update(found.status());
    if (!found.ok() || *found == nullptr) return at_stored_;
    version_ = *std::move(found);
    if (!kOfIndex || version_->empty()) return !version_->empty();
    const auto entries = range_.index->EntriesOf(*version_);
    return entries.ok() && std::ranges::binary_search(entries->values, place_.values);
  }

  void Settle() {
    for (Look(); Valid() && !IsShown() && range_.status.ok(); Look()) Step();
  }

  OverlaidRange range_;
  bool at_stored_ = false;
  bool at_candidate_ = false;
};

class MergedDocuments final : public MergingCursor<storage::DocumentCursor> {
 public:
  using MergingCursor::MergingCursor;
  std::string_view document() const override { return version_ != nullptr ? *version_ : stored_->document(); }
  void Seek(std::string_view shard_key, std::string_view id) override {
    SeekBoth({"", shard_key, id}, /*after=*/false,
             [this](const EntryPlace& to) { stored_->Seek(to.shard_key, to.id); });
  }
  void SeekAfter(std::string_view shard_key, std::string_view id) override {
    SeekBoth({"", shard_key, id}, /*after=*/true,
             [this](const EntryPlace& to) { stored_->SeekAfter(to.shard_key, to.id); });
  }
};

class MergedEntries final : public MergingCursor<storage::IndexCursor> {
 public:
  using MergingCursor::MergingCursor;
  std::string_view values() const override { return place_.values; }
  void Seek(std::string_view values, std::string_view shard_key) override {
    SeekBoth({values, shard_key, ""}, /*after=*/false,
             [this](const EntryPlace& to) { stored_->Seek(to.values, to.shard_key); });
  }
  void SeekAfter(std::string_view values, std::string_view shard_key, std::string_view id) override {
    SeekBoth({values, shard_key, id}, /*after=*/true,
             [this](const EntryPlace& to) { stored_->SeekAfter(to.values, to.shard_key, to.id); });
  }
};

}  // namespace terrane::shard
