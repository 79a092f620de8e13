// Internal: memory for the results of expressions. It is freed all at once, or back to a mark.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace terrane::document {

namespace expression {
class ContainerTables;
}

class ExpressionMemory {
 public:
  // A value of this size has an allocation of its own.
  static constexpr size_t kLongBytes = 512;

  ExpressionMemory() = default;
  ExpressionMemory(const ExpressionMemory&) = delete;
  ExpressionMemory& operator=(const ExpressionMemory&) = delete;

  // A copy that does not move until it is freed.
  std::string_view Copy(std::string_view bytes) {
    if (bytes.size() >= kLongBytes) return Adopt(std::string(bytes));
    char* to = Allocate(bytes.size());
    if (!bytes.empty()) std::memcpy(to, bytes.data(), bytes.size());
    return {to, bytes.size()};
  }

  // The same without copying long values.
  std::string_view Adopt(std::string bytes) {
    if (bytes.size() < kLongBytes) return Copy(bytes);
    bytes_ += bytes.size();
    return long_.emplace_back(std::move(bytes));
  }

  struct Mark {
    size_t block = 0;
    size_t used = 0;
    size_t longs = 0;
    size_t bytes = 0;
  };
  Mark mark() const { return {.block = block_, .used = used_, .longs = long_.size(), .bytes = bytes_}; }
  size_t BytesSince(const Mark& mark) const { return bytes_ - mark.bytes; }
  // Frees what is allocated after the mark.
  void Free(const Mark& mark) {
    if (long_.size() > mark.longs) FreeLong(mark.longs);
    block_ = mark.block;
    used_ = mark.used;
    bytes_ = mark.bytes;
  }
  // The same, except for these bytes, which may lie anywhere. Returns where they are now.
  std::string_view FreeAllBut(const Mark& mark, std::string_view kept);
  void Clear() { Free({}); }

  // Of long arrays and objects, by their addresses (container_tables.h). Those in this memory go when it is freed.
  using Tables = std::map<const char*, std::shared_ptr<expression::ContainerTables>>;
  Tables& tables() { return tables_; }

  // Counts bytes that a writer holds outside of this memory, until it takes them back with a negative number.
  void CountOutside(int64_t bytes) { outside_ += bytes; }
  // All bytes in use.
  size_t bytes() const { return bytes_ + static_cast<size_t>(outside_); }

 private:
  static constexpr size_t kBlockBytes = size_t{16} << 10;

  char* Allocate(size_t size) {
    // Block 0 is part of this object, so that a few numbers need no allocation.
    if (used_ + size > (block_ == 0 ? sizeof(first_) : kBlockBytes)) {
      if (block_ == blocks_.size()) blocks_.push_back(std::make_unique_for_overwrite<char[]>(kBlockBytes));
      ++block_;
      used_ = 0;
    }
    char* at = (block_ == 0 ? first_ : blocks_[block_ - 1].get()) + used_;
    used_ += size;
    bytes_ += size;
    return at;
  }
  void FreeLong(size_t from);

  char first_[kLongBytes];
  std::vector<std::unique_ptr<char[]>> blocks_;  // the blocks from 1 on
  // A text of this size does not move when the vector grows.
  std::vector<std::string> long_;
  Tables tables_;
  size_t block_ = 0;
  size_t used_ = 0;
  size_t bytes_ = 0;
  int64_t outside_ = 0;
};

}  // namespace terrane::document
