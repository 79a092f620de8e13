#include "document/pipeline/sorter.h"

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include "common/base/status.h"
#include "document/bytes.h"

namespace terrane::query {
namespace {

bool ComesBefore(const Sorter::Entry& a, const Sorter::Entry& b) {
  const int order = a.key.compare(b.key);
  return order != 0 ? order < 0 : a.place < b.place;
}

int64_t MemoryOf(const Sorter::Entry& entry) {
  return static_cast<int64_t>(sizeof(entry) + entry.key.size() + entry.value.size());
}

}  // namespace

absl::Status Sorter::Add(std::string_view key, std::string_view value) {
  const uint64_t place = next_place_++;
  if (needed_ && static_cast<int64_t>(entries_.size()) >= *needed_) {
    if (entries_.empty() || key >= entries_.front().key) return absl::OkStatus();
    std::ranges::pop_heap(entries_, ComesBefore);
    held_.Add(-MemoryOf(entries_.back()));
    entries_.pop_back();
  }
  entries_.push_back({.key = std::string(key), .place = place, .value = std::string(value)});
  held_.Add(MemoryOf(entries_.back()));
  if (needed_) std::ranges::push_heap(entries_, ComesBefore);
  if (state_->ShouldSpill(held_.bytes())) TERRANE_RETURN_IF_ERROR(Spill());
  return state_->CheckMemory(label_);
}

std::vector<Sorter::Reference> Sorter::Sorted() {
  std::string_view shared = entries_.empty() ? std::string_view() : entries_.front().key;
  for (const Entry& entry : entries_)
    shared = std::string_view(shared.begin(), std::ranges::mismatch(shared, entry.key).in1);
  std::vector<Reference> references;
  references.reserve(entries_.size());
  for (Entry& entry : entries_) {
    std::array<char, sizeof(uint64_t)> word{};
    entry.key.copy(word.data(), word.size(), shared.size());
    references.push_back({.word = document::LoadBig<uint64_t>({word.data(), word.size()}), .entry = &entry});
  }
  std::ranges::sort(references, [](const Reference& a, const Reference& b) {
    return a.word != b.word ? a.word < b.word : ComesBefore(*a.entry, *b.entry);
  });
  return references;
}

absl::Status Sorter::Spill() {
  return entries_.empty() ? absl::OkStatus() : Annotate(WriteRun(), label_);
}

absl::Status Sorter::WriteRun() {
  if (!runs_) {
    TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<SpillFile> file, state_->spill->NewFile());
    // So the merge of 12,000 runs takes an eighth of the memory.
    const auto memory = static_cast<size_t>(state_->max_memory_bytes);
    runs_.emplace(std::move(file), SortedRuns::Settings{.name = "a temporary file",
                                                        .block_bytes = std::max<size_t>(memory / 100'000, 64),
                                                        .merge_bytes = memory / 8});
  }
  for (const Reference& one : Sorted()) TERRANE_RETURN_IF_ERROR(runs_->Add(one.entry->key, one.entry->value));
  entries_ = std::vector<Entry>();
  held_.Set(0);
  return runs_->EndRun();
}

absl::StatusOr<Sorter::Entry*> Sorter::Next() {
  if (!std::exchange(is_read_, true)) TERRANE_RETURN_IF_ERROR(BeginReading());
  if (runs_) return NextOfFile();
  if (unread_.empty()) return nullptr;
  // Unlike an assignment, this leaves no buffer behind in the list.
  Entry next = std::move(*unread_.back().entry);
  std::swap(current_, next);
  unread_.pop_back();
  held_.Add(-MemoryOf(current_));
  return &current_;
}

absl::Status Sorter::BeginReading() {
  if (runs_) {
    TERRANE_RETURN_IF_ERROR(Spill());
    return Annotate(runs_->BeginMerge(), label_);
  }
  unread_ = Sorted();
  std::ranges::reverse(unread_);
  return absl::OkStatus();
}

absl::StatusOr<Sorter::Entry*> Sorter::NextOfFile() {
  if (!runs_->Valid()) return nullptr;
  current_.key = runs_->key();
  TERRANE_RETURN_IF_ERROR(Annotate(runs_->Next(&current_.value), label_));
  held_.Set(static_cast<int64_t>(runs_->held_bytes()));
  TERRANE_RETURN_IF_ERROR(state_->CheckMemory(label_));
  return &current_;
}

}  // namespace terrane::query
