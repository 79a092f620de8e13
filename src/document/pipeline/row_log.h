// Internal: a numbered list of byte strings that grows at its end and shrinks at its beginning.
//
// If the run has temporary files, the blocks that came into memory first go there when it takes too much. So reading is cheap
// at a few places that move slowly, in either direction.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/pipeline/spill.h"
#include "document/pipeline/stage.h"

namespace terrane::query {

class RowLog {
 public:
  explicit RowLog(RunState* state);

  // The entry gets the number end(). The caller checks the memory.
  absl::Status Append(std::string_view entry);
  size_t end() const { return end_; }
  // Valid until the next call of Append, Get or DropBefore.
  absl::StatusOr<std::string_view> Get(size_t number);
  void DropBefore(size_t number);

 private:
  struct Block {
    size_t first = 0;
    size_t count = 0;
    // Both are empty if it is only in the file. There, they follow each other.
    std::string bytes;
    std::vector<uint32_t> ends;
    int64_t offset = -1;  // in the file; -1: it is not written
    size_t size = 0;      // of `bytes`, if it is written
    uint32_t checksum = 0;

    int64_t held() const { return static_cast<int64_t>(bytes.size() + ends.size() * sizeof(uint32_t)); }
  };

  bool IsFull(const Block& block) const { return block.offset >= 0 || block.held() >= block_bytes_; }
  Block& BlockOf(size_t number);
  absl::Status MakeRoom();
  absl::Status Write(Block* block);
  absl::Status Load(Block* block);

  RunState& state_;
  const int64_t block_bytes_;
  HeldMemory held_;
  size_t end_ = 0;
  std::deque<Block> blocks_;
  std::deque<size_t> in_memory_;  // the first numbers of full blocks, also of some that are dropped
  std::unique_ptr<SpillFile> file_;
  int64_t file_bytes_ = 0;
  size_t written_blocks_ = 0;  // of blocks_
};

}  // namespace terrane::query
