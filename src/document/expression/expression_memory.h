// Internal: memory for the results of expressions. It is freed all at once, or back to a mark.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace terrane::document {

class ExpressionMemory {
 public:
  ExpressionMemory() = default;
  ExpressionMemory(const ExpressionMemory&) = delete;
  ExpressionMemory& operator=(const ExpressionMemory&) = delete;

  // A copy that does not move until it is freed.
  std::string_view Copy(std::string_view bytes) {
    if (bytes.size() > kBlockBytes / 4) return Adopt(std::string(bytes));
    char* to = Allocate(bytes.size());
    if (!bytes.empty()) std::memcpy(to, bytes.data(), bytes.size());
    return {to, bytes.size()};
  }

  // The same without copying large texts.
  std::string_view Adopt(std::string bytes) {
    if (bytes.size() <= kBlockBytes / 4) return Copy(bytes);
    bytes_ += bytes.size();
    return large_.emplace_back(std::move(bytes));
  }

  // Frees what is allocated after the mark.
  struct Mark {
    size_t block = 0;
    size_t used = 0;
    size_t large = 0;
    size_t bytes = 0;
  };
  Mark mark() const { return {.block = block_, .used = used_, .large = large_.size(), .bytes = bytes_}; }
  void Free(const Mark& mark) {
    block_ = mark.block;
    used_ = mark.used;
    large_.resize(mark.large);
    bytes_ = mark.bytes;
  }
  void Clear() { Free({}); }

  // Counts bytes that a writer holds outside of this memory, until it takes them back with a negative number.
  void CountOutside(int64_t bytes) { outside_ += bytes; }
  // All bytes in use.
  size_t bytes() const { return bytes_ + static_cast<size_t>(outside_); }

 private:
  static constexpr size_t kFirstBytes = 256;
  static constexpr size_t kBlockBytes = size_t{64} << 10;

  char* Allocate(size_t size) {
    // Block 0 is part of this object, so that a few numbers need no allocation.
    if (used_ + size > (block_ == 0 ? kFirstBytes : kBlockBytes)) {
      if (block_ == blocks_.size()) blocks_.push_back(std::make_unique_for_overwrite<char[]>(kBlockBytes));
      ++block_;
      used_ = 0;
    }
    char* at = (block_ == 0 ? first_ : blocks_[block_ - 1].get()) + used_;
    used_ += size;
    bytes_ += size;
    return at;
  }

  char first_[kFirstBytes];
  std::vector<std::unique_ptr<char[]>> blocks_;  // the blocks from 1 on
  // A text of this size does not move when the vector grows.
  std::vector<std::string> large_;
  size_t block_ = 0;
  size_t used_ = 0;
  size_t bytes_ = 0;
  int64_t outside_ = 0;
};

}  // namespace terrane::document
