// Cursors that merge what the store has with an overlay. Private to overlay_view.cc.
#pragma once

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <span>
#include <string_view>

#include "shard/state/indexes.h"
#include "storage/read_view.h"

namespace terrane::shard {

// A document or an index entry of an overlay.
struct OverlayItem {
  using Key = std::array<std::string_view, 3>;  // values of an index entry or nothing, shard key, id
  Key key;
  std::string_view document;
};

// The documents that an overlay replaces. An empty one does not exist.
using OverlayDocuments = std::map<DocumentPlace, std::string_view>;

// Leaves out what the store has for replaced documents, and adds the items instead.
template <typename Cursor>
class MergingCursor : public Cursor {
 public:
  // `items` are in ascending order, and lie in the range of `stored`. `owner` keeps them and `replaced` alive. If `status`
  // is an error, the cursor ends with it at once.
  MergingCursor(std::shared_ptr<const void> owner, absl::Status status, std::unique_ptr<Cursor> stored,
                const OverlayDocuments* replaced, std::span<const OverlayItem> items, bool backward)
      : stored_(std::move(stored)),
        owner_(std::move(owner)),
        status_(std::move(status)),
        replaced_(*replaced),
        items_(items),
        backward_(backward) {
    Settle();
  }

  bool Valid() const override { return status_.ok() && (item_ != nullptr || stored_->Valid()); }
  void Next() override {
    if (item_ != nullptr) {
      ++passed_;
    } else {
      stored_->Next();
    }
    Settle();
  }
  absl::Status status() const override { return status_; }
  std::string_view shard_key() const override { return item_ != nullptr ? item_->key[1] : stored_->shard_key(); }
  std::string_view id() const override { return item_ != nullptr ? item_->key[2] : stored_->id(); }

 protected:
  // Moves among the items. Then move `stored_` in the same way, and call Settle.
  void SeekItem(const OverlayItem::Key& key, bool after) {
    const auto border = std::partition_point(items_.begin(), items_.end(), [&](const OverlayItem& item) {
      return after != backward_ ? item.key <= key : item.key < key;
    });
    passed_ = static_cast<size_t>(backward_ ? items_.end() - border : border - items_.begin());
  }

  void Settle() {
    while (stored_->Valid() && replaced_.contains({stored_->shard_key(), stored_->id()})) stored_->Next();
    item_ = passed_ == items_.size() ? nullptr : &items_[backward_ ? items_.size() - 1 - passed_ : passed_];
    if (!stored_->Valid()) return status_.Update(stored_->status());
    OverlayItem::Key stored = {"", stored_->shard_key(), stored_->id()};
    if constexpr (std::is_same_v<Cursor, storage::IndexCursor>) stored[0] = stored_->values();
    if (item_ != nullptr && (stored < item_->key) != backward_) item_ = nullptr;
  }

  const std::unique_ptr<Cursor> stored_;
  const OverlayItem* item_ = nullptr;  // null: the cursor stands where stored_ does

 private:
  const std::shared_ptr<const void> owner_;
  absl::Status status_;
  const OverlayDocuments& replaced_;
  const std::span<const OverlayItem> items_;
  const bool backward_;
  size_t passed_ = 0;  // items, in the cursor's direction
};

class MergedDocuments final : public MergingCursor<storage::DocumentCursor> {
 public:
  using MergingCursor::MergingCursor;
  std::string_view document() const override { return item_ != nullptr ? item_->document : stored_->document(); }
  void Seek(std::string_view shard_key, std::string_view id) override {
    SeekItem({"", shard_key, id}, /*after=*/false);
    stored_->Seek(shard_key, id);
    Settle();
  }
  void SeekAfter(std::string_view shard_key, std::string_view id) override {
    SeekItem({"", shard_key, id}, /*after=*/true);
    stored_->SeekAfter(shard_key, id);
    Settle();
  }
};

class MergedEntries final : public MergingCursor<storage::IndexCursor> {
 public:
  using MergingCursor::MergingCursor;
  std::string_view values() const override { return item_ != nullptr ? item_->key[0] : stored_->values(); }
  void Seek(std::string_view values, std::string_view shard_key) override {
    SeekItem({values, shard_key, ""}, /*after=*/false);
    stored_->Seek(values, shard_key);
    Settle();
  }
  void SeekAfter(std::string_view values, std::string_view shard_key, std::string_view id) override {
    SeekItem({values, shard_key, id}, /*after=*/true);
    stored_->SeekAfter(values, shard_key, id);
    Settle();
  }
};

}  // namespace terrane::shard
