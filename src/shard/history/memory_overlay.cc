#include "shard/history/memory_overlay.h"

#include <iterator>

namespace terrane::shard {
namespace {

constexpr size_t kBytesOfOverlayNode = 128;

}  // namespace

class MemoryOverlay::Cursor final : public Candidates {
 public:
  explicit Cursor(const Entries* entries) : entries_(*entries), at_(entries->end()) {}

  void Seek(const EntryPlace& place) override { at_ = entries_.lower_bound(place); }
  void SeekBefore(const std::optional<EntryPlace>& place) override {
    const auto next = place ? entries_.lower_bound(*place) : entries_.end();
    at_ = next == entries_.begin() ? entries_.end() : std::prev(next);
  }
  void Next() override { ++at_; }
  bool Valid() const override { return at_ != entries_.end(); }
  absl::Status status() const override { return absl::OkStatus(); }
  EntryPlace place() const override { return Order::Of(*at_); }

 private:
  const Entries& entries_;
  Entries::const_iterator at_;
};

void MemoryOverlay::Put(const DocumentPlace& place, Version version) {
  auto found = documents_.lower_bound(place);
  if (found == documents_.end() || DocumentPlace(found->first) != place) {
    found = documents_.emplace_hint(found, std::pair(std::string(place.first), std::string(place.second)), nullptr);
    bytes_ += 2 * kBytesOfOverlayNode + place.first.size() + place.second.size();
  }
  const Version old = std::exchange(found->second, std::move(version));
  bytes_ += found->second->size();
  if (old != nullptr) bytes_ -= old->size();
  for (auto& [id, index] : indexes_) {
    if (old != nullptr) RemoveEntries(found->first, *old, &index);
    AddEntries(found->first, *found->second, &index);
  }
}

void MemoryOverlay::AddEntries(const DocumentPlace& place, const std::string& document, Listed* index) {
  const auto add = [&](std::string values) {
    const size_t bytes = kBytesOfOverlayNode + values.size();
    if (index->entries.insert({std::move(values), place}).second) bytes_ += bytes;
  };
  if (index->key == nullptr) return add("");
  if (document.empty()) return;
  auto made = index->key->EntriesOf(document);
  index->is_unfit = index->is_unfit || !made.ok();
  if (!made.ok()) return;
  index->array_fields |= made->array_fields;
  for (std::string& values : made->values) add(std::move(values));
}

void MemoryOverlay::RemoveEntries(const DocumentPlace& place, const std::string& document, Listed* index) {
  if (index->key == nullptr || document.empty()) return;
  auto made = index->key->EntriesOf(document);
  if (!made.ok()) return;
  for (std::string& values : made->values) {
    const size_t bytes = kBytesOfOverlayNode + values.size();
    bytes_ -= bytes * index->entries.erase({std::move(values), place});
  }
}

MemoryOverlay::Listed& MemoryOverlay::List(uint32_t index, std::shared_ptr<const document::IndexKey> key) {
  const auto [listed, is_new] = indexes_.try_emplace(index);
  if (!is_new) return listed->second;
  listed->second.key = std::move(key);
  for (const auto& [place, version] : documents_) AddEntries(place, *version, &listed->second);
  return listed->second;
}

std::vector<DocumentPlace> MemoryOverlay::Beginning(std::string_view prefix) const {
  std::vector<DocumentPlace> places;
  for (auto next = documents_.lower_bound(DocumentPlace(prefix, ""));
       next != documents_.end() && next->first.first.starts_with(prefix); ++next) {
    if (!next->second->empty()) places.emplace_back(next->first.first, next->first.second);
  }
  return places;
}

std::vector<DocumentPlace> MemoryOverlay::HoldersOf(uint32_t index, std::string_view values) const {
  const Entries& entries = indexes_.at(index).entries;
  std::vector<DocumentPlace> holders;
  for (auto one = entries.lower_bound(EntryPlace{values, "", ""}); one != entries.end() && one->values == values; ++one)
    holders.push_back(one->place);
  return holders;
}

absl::StatusOr<Overlay::Version> MemoryOverlay::Find(const DocumentPlace& place) {
  const auto found = documents_.find(place);
  return found == documents_.end() ? nullptr : found->second;
}

absl::StatusOr<Overlay::ArrayFields> MemoryOverlay::Index(const IndexesOfCopy& indexes) {
  ArrayFields arrays;
  for (const CopyIndex& index : indexes.indexes) {
    if (!index.HasAll()) continue;
    const Listed& listed = List(index.id(), index.key);
    if (listed.is_unfit) return IndexIsTooNew(index);
    arrays[index.id()] = listed.array_fields;
  }
  return arrays;
}

absl::StatusOr<std::unique_ptr<Candidates>> MemoryOverlay::CandidatesOf(uint32_t index) {
  if (empty()) return nullptr;
  return std::make_unique<Cursor>(&(index == 0 ? List(0, nullptr) : indexes_.at(index)).entries);
}

}  // namespace terrane::shard
