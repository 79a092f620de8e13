#include "document/expression/expression_memory.h"

#include <algorithm>
#include <functional>

namespace terrane::document {

void ExpressionMemory::FreeLong(size_t from) {
  for (; long_.size() > from; long_.pop_back()) {
    const std::string& bytes = long_.back();
    tables_.erase(tables_.lower_bound(bytes.data()), tables_.lower_bound(bytes.data() + bytes.size()));
  }
}

std::string_view ExpressionMemory::FreeAllBut(const Mark& mark, std::string_view kept) {
  const auto holds_it = [kept](const std::string& bytes) {
    return !std::less<>()(kept.data(), bytes.data()) && std::less<>()(kept.data(), bytes.data() + bytes.size());
  };
  const auto holder = std::find_if(long_.begin() + static_cast<std::ptrdiff_t>(mark.longs), long_.end(), holds_it);
  if (holder == long_.end() && kept.size() >= kLongBytes) {
    Free(mark);
    return kept;
  }
  if (holder == long_.end() || holder->size() > 2 * kept.size()) {
    std::string copy(kept);
    Free(mark);
    return Adopt(std::move(copy));
  }
  // It stays at its address, and so keeps its tables.
  holder->swap(long_[mark.longs]);
  const size_t size = long_[mark.longs].size();
  Free({.block = mark.block, .used = mark.used, .longs = mark.longs + 1, .bytes = mark.bytes + size});
  return kept;
}

}  // namespace terrane::document
