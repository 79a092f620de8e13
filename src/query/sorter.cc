#include "query/sorter.h"

#include <algorithm>
#include <utility>

#include "common/status.h"
#include "document/bytes.h"

namespace terrane::query {
namespace {

constexpr size_t kSpillWriteBytes = size_t{256} << 10;
constexpr int64_t kSpillReadBytes = int64_t{32} << 10;

bool ComesBefore(const Sorter::Entry& a, const Sorter::Entry& b) {
  const int order = a.key.compare(b.key);
  return order != 0 ? order < 0 : a.place < b.place;
}

bool ComesAfter(const Sorter::Entry& a, const Sorter::Entry& b) {
  return ComesBefore(b, a);
}

int64_t MemoryOf(const Sorter::Entry& entry) {
  return static_cast<int64_t>(sizeof(entry) + entry.key.size() + entry.value.size());
}

}  // namespace

absl::Status Sorter::Add(std::string key, std::string_view value) {
  const uint64_t place = next_place_++;
  if (needed_ && static_cast<int64_t>(entries_.size()) >= *needed_) {
    if (entries_.empty() || key >= entries_.front().key) return absl::OkStatus();
    std::ranges::pop_heap(entries_, ComesBefore);
    held_.Add(-MemoryOf(entries_.back()));
    entries_.pop_back();
  }
  entries_.push_back({.key = std::move(key), .place = place, .value = std::string(value)});
  held_.Add(MemoryOf(entries_.back()));
  if (needed_) std::ranges::push_heap(entries_, ComesBefore);
  if (state_->ShouldSpill(held_.bytes())) TERRANE_RETURN_IF_ERROR(Spill());
  return state_->CheckMemory(label_);
}

absl::Status Sorter::Spill() {
  if (entries_.empty()) return absl::OkStatus();
  if (file_ == nullptr) {
    absl::StatusOr<std::unique_ptr<SpillFile>> file = state_->spill->NewFile();
    if (!file.ok()) return Annotate(file.status(), label_);
    file_ = *std::move(file);
  }
  std::ranges::sort(entries_, ComesBefore);
  const int64_t begin = sequences_.empty() ? 0 : sequences_.back().end;
  Sequence sequence{.offset = begin, .end = begin};
  std::string bytes;
  for (const Entry& entry : entries_) {
    document::AppendLittle(static_cast<uint32_t>(entry.key.size()), &bytes);
    document::AppendLittle(static_cast<uint32_t>(entry.value.size()), &bytes);
    bytes.append(entry.key).append(entry.value);
    if (bytes.size() < kSpillWriteBytes && &entry != &entries_.back()) continue;
    TERRANE_RETURN_IF_ERROR(Annotate(file_->Append(bytes), label_));
    sequence.end += static_cast<int64_t>(bytes.size());
    bytes.clear();
  }
  sequences_.push_back(std::move(sequence));
  entries_ = std::vector<Entry>();
  held_.Set(0);
  return absl::OkStatus();
}

absl::StatusOr<Sorter::Entry*> Sorter::Next() {
  if (!std::exchange(is_read_, true)) TERRANE_RETURN_IF_ERROR(BeginReading());
  if (file_ != nullptr) return NextOfFile();
  if (entries_.empty()) return nullptr;
  current_ = std::move(entries_.back());
  entries_.pop_back();
  held_.Add(-MemoryOf(current_));
  return &current_;
}

absl::Status Sorter::BeginReading() {
  if (file_ == nullptr) {
    std::ranges::sort(entries_, ComesAfter);
    return absl::OkStatus();
  }
  TERRANE_RETURN_IF_ERROR(Spill());
  for (size_t i = 0; i < sequences_.size(); ++i) TERRANE_RETURN_IF_ERROR(Advance(i));
  return absl::OkStatus();
}

absl::StatusOr<Sorter::Entry*> Sorter::NextOfFile() {
  if (heap_.empty()) return nullptr;
  std::ranges::pop_heap(heap_, Later());
  const size_t index = heap_.back();
  heap_.pop_back();
  Sequence& sequence = sequences_[index];
  current_.key = std::exchange(sequence.key, {});
  held_.Add(-static_cast<int64_t>(current_.key.size()));
  TERRANE_RETURN_IF_ERROR(Read(&sequence, sequence.value_size, &current_.value));
  TERRANE_RETURN_IF_ERROR(Advance(index));
  return &current_;
}

absl::Status Sorter::Advance(size_t index) {
  Sequence& sequence = sequences_[index];
  if (sequence.offset == sequence.end && sequence.taken == sequence.buffer.size()) return absl::OkStatus();
  std::string sizes;
  TERRANE_RETURN_IF_ERROR(Read(&sequence, 2 * sizeof(uint32_t), &sizes));
  sequence.value_size = document::LoadLittle<uint32_t>(sizes, sizeof(uint32_t));
  TERRANE_RETURN_IF_ERROR(Read(&sequence, document::LoadLittle<uint32_t>(sizes), &sequence.key));
  held_.Add(static_cast<int64_t>(sequence.key.size()));
  heap_.push_back(index);
  std::ranges::push_heap(heap_, Later());
  return state_->CheckMemory(label_);
}

absl::Status Sorter::Read(Sequence* sequence, size_t size, std::string* out) {
  out->clear();
  while (out->size() < size) {
    if (sequence->taken == sequence->buffer.size()) {
      // All buffers together take at most an eighth of the memory.
      const int64_t share = state_->max_memory_bytes / 8 / static_cast<int64_t>(sequences_.size()) + 1;
      const int64_t bytes = std::min({kSpillReadBytes, share, sequence->end - sequence->offset});
      if (bytes == 0) return DataLoss(label_, ": a temporary file is damaged");
      held_.Add(bytes - static_cast<int64_t>(sequence->buffer.size()));
      sequence->buffer.resize(static_cast<size_t>(bytes));
      TERRANE_RETURN_IF_ERROR(Annotate(file_->Read(sequence->offset, sequence->buffer), label_));
      sequence->offset += bytes;
      sequence->taken = 0;
    }
    const size_t part = std::min(size - out->size(), sequence->buffer.size() - sequence->taken);
    out->append(sequence->buffer, sequence->taken, part);
    sequence->taken += part;
  }
  return absl::OkStatus();
}

}  // namespace terrane::query
