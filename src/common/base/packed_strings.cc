#include "common/base/packed_strings.h"

#include <algorithm>
#include <cstring>

namespace terrane {

std::optional<PackedStrings> PackedStrings::WithEnds(std::string bytes, std::vector<uint32_t> ends) {
  if (!std::ranges::is_sorted(ends) || (ends.empty() ? 0 : ends.back()) != bytes.size()) return std::nullopt;
  PackedStrings strings;
  strings.bytes_ = std::move(bytes);
  strings.ends_ = std::move(ends);
  return strings;
}

std::optional<PackedStrings> PackedStrings::OfSized(std::string bytes) {
  PackedStrings strings;
  constexpr size_t kBytesAhead = 2048;
  for (size_t end = 0, ahead = 0; end < bytes.size();) {
    uint32_t size = 0;
    if (bytes.size() - end >= sizeof(size)) std::memcpy(&size, &bytes[end], sizeof(size));
    if (size < sizeof(size) || size > bytes.size() - end) return std::nullopt;
    end += size;
    // Another core has written the page, and each size would wait for the one before it.
    for (ahead = std::max(ahead, end); size < kBytesAhead && ahead < std::min(bytes.size(), end + kBytesAhead);
         ahead += 64)
      __builtin_prefetch(&bytes[ahead]);
    strings.ends_.push_back(static_cast<uint32_t>(end));
  }
  strings.bytes_ = std::move(bytes);
  return strings;
}

void PackedStrings::Add(const PackedStrings& others, size_t first, size_t end) {
  for (size_t number = first; number < end; ++number)
    ends_.push_back(static_cast<uint32_t>(bytes_.size() + others.ends_[number] - others.Offset(first)));
  bytes_.append(others.Slice(first, end));
}

}  // namespace terrane
