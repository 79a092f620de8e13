#include "document/pipeline/row_log.h"

#include <algorithm>
#include <span>

#include "common/base/crc32c.h"
#include "common/base/status.h"

namespace terrane::query {
namespace {

constexpr int64_t kMostBytesOfRowBlock = int64_t{32} << 10;
constexpr int64_t kLeastRowBlocksInMemory = 256;

std::span<char> BytesOfEnds(std::vector<uint32_t>* ends) {
  return {reinterpret_cast<char*>(ends->data()), ends->size() * sizeof(uint32_t)};
}

}  // namespace

RowLog::RowLog(RunState* state)
    : state_(*state),
      block_bytes_(std::clamp<int64_t>(state->max_memory_bytes / kLeastRowBlocksInMemory, 1, kMostBytesOfRowBlock)),
      held_(state) {}

absl::Status RowLog::Append(std::string_view entry) {
  if (blocks_.empty() || IsFull(blocks_.back())) blocks_.push_back({.first = end_});
  Block& block = blocks_.back();
  block.bytes.append(entry);
  block.ends.push_back(static_cast<uint32_t>(block.bytes.size()));
  ++block.count;
  ++end_;
  held_.Add(static_cast<int64_t>(entry.size() + sizeof(uint32_t)));
  if (!IsFull(block)) return absl::OkStatus();
  block.bytes.shrink_to_fit();
  in_memory_.push_back(block.first);
  return MakeRoom();
}

RowLog::Block& RowLog::BlockOf(size_t number) {
  if (number >= blocks_.back().first) return blocks_.back();
  if (number < blocks_.front().first + blocks_.front().count) return blocks_.front();
  return *--std::ranges::upper_bound(blocks_, number, {}, &Block::first);
}

absl::StatusOr<std::string_view> RowLog::Get(size_t number) {
  Block& block = BlockOf(number);
  if (block.ends.empty()) {
    TERRANE_RETURN_IF_ERROR(MakeRoom());
    TERRANE_RETURN_IF_ERROR(Load(&block));
  }
  const size_t place = number - block.first;
  const size_t begin = place == 0 ? 0 : block.ends[place - 1];
  return std::string_view(block.bytes).substr(begin, block.ends[place] - begin);
}

void RowLog::DropBefore(size_t number) {
  while (!blocks_.empty() && IsFull(blocks_.front()) && blocks_.front().first + blocks_.front().count <= number) {
    held_.Add(-blocks_.front().held());
    if (blocks_.front().offset >= 0 && --written_blocks_ == 0) {
      file_.reset();
      file_bytes_ = 0;
    }
    blocks_.pop_front();
  }
  while (!in_memory_.empty() && (blocks_.empty() || in_memory_.front() < blocks_.front().first)) in_memory_.pop_front();
}

absl::Status RowLog::MakeRoom() {
  // A stage has several logs, and none gives memory back for another. Writing blocks costs little, so each takes little.
  constexpr int64_t kLogsOfStage = 4;
  for (; !in_memory_.empty() && state_.ShouldSpill(kLogsOfStage * held_.bytes()); in_memory_.pop_front()) {
    if (in_memory_.front() < blocks_.front().first) continue;
    Block& block = BlockOf(in_memory_.front());
    if (block.offset < 0) TERRANE_RETURN_IF_ERROR(Write(&block));
    held_.Add(-block.held());
    std::string().swap(block.bytes);
    block.ends = std::vector<uint32_t>();
  }
  return absl::OkStatus();
}

absl::Status RowLog::Write(Block* block) {
  if (file_ == nullptr) {
    TERRANE_ASSIGN_OR_RETURN(file_, state_.spill->NewFile());
  }
  const std::span<char> ends = BytesOfEnds(&block->ends);
  const std::string whole = block->bytes + std::string(ends.begin(), ends.end());
  TERRANE_RETURN_IF_ERROR(file_->Append(whole));
  block->offset = file_bytes_;
  block->size = block->bytes.size();
  block->checksum = Crc32c(whole);
  file_bytes_ += std::ssize(whole);
  ++written_blocks_;
  return absl::OkStatus();
}

absl::Status RowLog::Load(Block* block) {
  block->ends.resize(block->count);
  const std::span<char> ends = BytesOfEnds(&block->ends);
  block->bytes.resize(block->size + ends.size());
  TERRANE_RETURN_IF_ERROR(file_->Read(block->offset, block->bytes));
  if (Crc32c(block->bytes) != block->checksum) return DataLoss("a temporary file is damaged");
  block->bytes.copy(ends.data(), ends.size(), block->size);
  block->bytes.resize(block->size);
  held_.Add(block->held());
  in_memory_.push_back(block->first);
  return absl::OkStatus();
}

}  // namespace terrane::query
