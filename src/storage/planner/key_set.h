// Internal: collects the keys of documents, and gives them in key order, each once. If an index covers the query, a key comes
// with what stands for its document.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "document/bytes.h"
#include "storage/planner/executor.h"

namespace terrane::search {

class KeySet {
 public:
  static constexpr size_t kMostBytes = size_t{16} << 20;

  // If memory is short, only the least keys are kept.
  void Add(const PlaceView& place, std::string_view document) {
    if (ceiling_ && Compare(place, ceiling_->view(), false) > 0) return;
    keys_.push_back({static_cast<uint32_t>(bytes_.size()), static_cast<uint32_t>(place.shard_key.size()),
                     static_cast<uint32_t>(place.shard_key.size() + place.id.size()),
                     static_cast<uint32_t>(document.size())});
    bytes_.append(place.shard_key).append(place.id).append(document);
    if (bytes_.size() + keys_.size() * sizeof(Key) > kMostBytes) KeepHalf();
  }
  void Add(KeySet other) {
    if (keys_.empty() && !ceiling_) {
      *this = std::move(other);
      return;
    }
    if (other.ceiling_) Lower(*other.ceiling_);
    for (const Key& key : other.keys_) Add(other.PlaceOf(key), other.DocumentOf(key));
  }
  // Set: keys after this one are missing.
  const std::optional<Place>& ceiling() const { return ceiling_; }

  // After the last Add. False: none is left. A page often takes few of many, so they are sorted bit by bit.
  bool Take(Row* row) {
    for (; taken_ < keys_.size(); ++taken_) {
      if (taken_ == sorted_) SortMore();
      if (taken_ > 0 && BytesOf(keys_[taken_]) == BytesOf(keys_[taken_ - 1])) continue;
      row->document = DocumentOf(keys_[taken_]);
      row->place = PlaceOf(keys_[taken_++]);
      return true;
    }
    return false;
  }
  // Names the keys that Take will give next.
  void Peek(size_t most, const Operator::Foreseen& add) {
    for (size_t i = taken_; i < std::min(keys_.size(), taken_ + most); ++i) {
      if (i == sorted_) SortMore();
      if (keys_[i].document_size == 0) add(PlaceOf(keys_[i]));
    }
  }

 private:
  struct Key {
    uint32_t offset;
    uint32_t shard_key_size;
    uint32_t size;
    uint32_t document_size;  // it follows
  };

  // No shard key is the beginning of another one, so these bytes have the key order.
  std::string_view BytesOf(const Key& key) const { return {&bytes_[key.offset], key.size}; }
  std::string_view DocumentOf(const Key& key) const {
    return std::string_view(bytes_).substr(key.offset + key.size, key.document_size);
  }
  PlaceView PlaceOf(const Key& key) const {
    return {"", BytesOf(key).substr(0, key.shard_key_size), BytesOf(key).substr(key.shard_key_size)};
  }
  // Keys are too short for memcmp.
  static bool IsLess(std::string_view a, std::string_view b) {
    for (; a.size() >= sizeof(uint64_t) && b.size() >= sizeof(uint64_t); a.remove_prefix(8), b.remove_prefix(8)) {
      const auto x = document::LoadBig<uint64_t>(a), y = document::LoadBig<uint64_t>(b);
      if (x != y) return x < y;
    }
    return a < b;
  }
  void SortMore() {
    const auto less = [this](const Key& a, const Key& b) { return IsLess(BytesOf(a), BytesOf(b)); };
    const auto begin = keys_.begin() + static_cast<ptrdiff_t>(sorted_);
    sorted_ = std::min(keys_.size(), 1024 + 16 * sorted_);
    const auto end = keys_.begin() + static_cast<ptrdiff_t>(sorted_);
    std::nth_element(begin, end, keys_.end(), less);
    std::sort(begin, end, less);
  }
  void KeepHalf() {
    const auto middle = keys_.begin() + (std::ssize(keys_) - 1) / 2;
    std::ranges::nth_element(keys_, middle, {}, [this](const Key& key) { return BytesOf(key); });
    keys_.erase(middle + 1, keys_.end());
    ceiling_.emplace().Assign(PlaceOf(keys_.back()));
    std::string kept;
    for (Key& key : keys_) {
      const auto offset = static_cast<uint32_t>(kept.size());
      kept.append(BytesOf(key)).append(DocumentOf(key));
      key.offset = offset;
    }
    bytes_ = std::move(kept);
  }
  void Lower(const Place& ceiling) {
    if (ceiling_ && Compare(ceiling_->view(), ceiling.view(), false) <= 0) return;
    ceiling_ = ceiling;
    std::erase_if(keys_, [&](const Key& key) { return Compare(PlaceOf(key), ceiling.view(), false) > 0; });
  }

  std::string bytes_;
  std::vector<Key> keys_;
  std::optional<Place> ceiling_;
  size_t sorted_ = 0;
  size_t taken_ = 0;
};

}  // namespace terrane::search
