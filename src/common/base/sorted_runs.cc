#include "common/base/sorted_runs.h"

#include <algorithm>
#include <cstring>

#include "common/base/crc32c.h"
#include "common/base/status.h"

namespace terrane {
namespace {

// A block begins with the checksum of its rest. The last one of a run is shorter.
constexpr size_t kRunChecksumBytes = sizeof(uint32_t);
constexpr size_t kMostRunBuffer = size_t{128} << 10;

std::string_view BytesOfRunNumber(const uint32_t& number) {
  return {reinterpret_cast<const char*>(&number), sizeof(number)};
}

uint32_t LoadRunNumber(const char* bytes) {
  uint32_t number = 0;
  std::memcpy(&number, bytes, sizeof(number));
  return number;
}

}  // namespace

SortedRuns::SortedRuns(std::unique_ptr<SpillFile> file, Settings settings)
    : file_(std::move(file)), settings_(std::move(settings)) {
  blocks_.resize(std::max<size_t>(kMostRunBuffer / settings_.block_bytes, 1) * settings_.block_bytes);
}

absl::Status SortedRuns::Add(std::string_view key, std::string_view payload) {
  const auto head = static_cast<uint32_t>(2 * key.size() + (payload.empty() ? 0 : 1));
  // Most entries of indexes take this way.
  if (payload.empty() && !key.empty() && sizeof(head) + key.size() <= room_) {
    std::memcpy(&blocks_[filled_], &head, sizeof(head));
    std::memcpy(&blocks_[filled_ + sizeof(head)], key.data(), key.size());
    filled_ += sizeof(head) + key.size();
    room_ -= sizeof(head) + key.size();
    return absl::OkStatus();
  }
  TERRANE_RETURN_IF_ERROR(Put(BytesOfRunNumber(head)));
  TERRANE_RETURN_IF_ERROR(Put(key));
  if (payload.empty()) return absl::OkStatus();
  const auto size = static_cast<uint32_t>(payload.size());
  TERRANE_RETURN_IF_ERROR(Put(BytesOfRunNumber(size)));
  return Put(payload);
}

absl::Status SortedRuns::Put(std::string_view bytes) {
  while (!bytes.empty()) {
    if (room_ == 0) {
      if (filled_ == blocks_.size()) TERRANE_RETURN_IF_ERROR(Flush());
      filled_ += kRunChecksumBytes;
      room_ = settings_.block_bytes - kRunChecksumBytes;
    }
    const size_t part = bytes.copy(&blocks_[filled_], room_);
    bytes.remove_prefix(part);
    filled_ += part;
    room_ -= part;
  }
  return absl::OkStatus();
}

absl::Status SortedRuns::Flush() {
  const std::string_view blocks(blocks_.data(), std::exchange(filled_, 0));
  room_ = 0;
  for (size_t at = 0; at < blocks.size(); at += settings_.block_bytes) {
    const uint32_t checksum = Crc32c(blocks.substr(at, settings_.block_bytes).substr(kRunChecksumBytes));
    std::memcpy(&blocks_[at], &checksum, sizeof(checksum));
  }
  file_bytes_ += std::ssize(blocks);
  return file_->Append(blocks);
}

absl::Status SortedRuns::EndRun() {
  if (filled_ == 0) return absl::OkStatus();
  TERRANE_RETURN_IF_ERROR(Flush());
  const int64_t begin = runs_.empty() ? 0 : runs_.back().end;
  runs_.push_back({.offset = begin, .end = file_bytes_});
  return absl::OkStatus();
}

absl::Status SortedRuns::Damaged() const {
  return DataLoss(settings_.name, " is damaged");
}

absl::Status SortedRuns::Fill(Run* run, size_t needed) {
  const size_t block = settings_.block_bytes;
  held_bytes_ -= run->buffer.size();
  run->buffer.erase(0, std::exchange(run->taken, 0));
  const size_t count = std::max((needed - run->buffer.size()) / (block - kRunChecksumBytes) + 1,
                                std::min(settings_.merge_bytes / runs_.size(), kMostRunBuffer) / block);
  const size_t size = std::min(count * block, static_cast<size_t>(run->end - run->offset));
  if (blocks_.size() < size) blocks_.resize(size);
  TERRANE_RETURN_IF_ERROR(file_->Read(run->offset, {blocks_.data(), size}));
  run->offset += static_cast<int64_t>(size);
  const std::string_view blocks(blocks_.data(), size);
  for (size_t at = 0; at < size; at += block) {
    const std::string_view data = blocks.substr(at, block).substr(kRunChecksumBytes);
    if (Crc32c(data) != LoadRunNumber(&blocks[at])) return Damaged();
    run->buffer.append(data);
  }
  held_bytes_ += run->buffer.size();
  return run->buffer.size() >= needed ? absl::OkStatus() : Damaged();
}

inline absl::Status SortedRuns::TakeSize(Run* run, uint32_t* size) {
  if (run->buffered() < sizeof(*size)) TERRANE_RETURN_IF_ERROR(Fill(run, sizeof(*size)));
  *size = LoadRunNumber(&run->buffer[run->taken]);
  run->taken += sizeof(*size);
  return absl::OkStatus();
}

absl::Status SortedRuns::TakeKey(Run* run) {
  uint32_t head = 0;
  TERRANE_RETURN_IF_ERROR(TakeSize(run, &head));
  const size_t size = head / 2;
  if (run->buffered() < size) TERRANE_RETURN_IF_ERROR(Fill(run, size));
  run->key = {&run->buffer[run->taken], size};
  run->has_payload = head % 2 == 1;
  run->taken += size;
  return absl::OkStatus();
}

absl::Status SortedRuns::TakePayload(Run* run, std::string* payload) {
  payload->clear();
  uint32_t size = 0;
  if (run->has_payload) TERRANE_RETURN_IF_ERROR(TakeSize(run, &size));
  payload->reserve(size);
  while (payload->size() < size) {
    if (run->buffered() == 0) TERRANE_RETURN_IF_ERROR(Fill(run, 1));
    const size_t part = std::min(size - payload->size(), run->buffered());
    payload->append(run->buffer, run->taken, part);
    run->taken += part;
  }
  return absl::OkStatus();
}

inline bool SortedRuns::IsLater(const Run* a, const Run* b) {
  const int order = a->key.compare(b->key);
  return order != 0 ? order > 0 : a > b;
}

absl::Status SortedRuns::BeginMerge() {
  for (Run& run : runs_) {
    TERRANE_RETURN_IF_ERROR(TakeKey(&run));
    heap_.push_back(&run);
  }
  std::ranges::make_heap(heap_, IsLater);
  return absl::OkStatus();
}

absl::Status SortedRuns::Next(std::string* payload) {
  Run* const run = heap_.front();
  if (payload != nullptr) TERRANE_RETURN_IF_ERROR(TakePayload(run, payload));
  if (run->buffered() > 0 || run->offset < run->end) {
    TERRANE_RETURN_IF_ERROR(TakeKey(run));
  } else {
    held_bytes_ -= run->buffer.size();
    std::string().swap(run->buffer);
    heap_.front() = heap_.back();
    heap_.pop_back();
  }
  // The same run often stays in front. pop_heap and push_heap would move it down and up again.
  for (size_t at = 0, child = 1; child < heap_.size(); at = child, child = 2 * at + 1) {
    if (child + 1 < heap_.size() && IsLater(heap_[child], heap_[child + 1])) ++child;
    if (!IsLater(heap_[at], heap_[child])) break;
    std::swap(heap_[at], heap_[child]);
  }
  return absl::OkStatus();
}

}  // namespace terrane
