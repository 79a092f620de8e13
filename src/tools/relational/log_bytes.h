// Internal: reads numbers and strings from an event of the binary log.
#pragma once

#include <cstdint>
#include <string_view>

namespace terrane::relational {

// After it has run out of bytes, it returns zeros and empty strings. So callers ask `failed` once, at their end.
class LogBytes {
 public:
  explicit LogBytes(std::string_view bytes) : rest_(bytes) {}

  std::string_view Take(uint64_t size) {
    if (size > rest_.size()) {
      failed_ = true;
      return rest_ = {};
    }
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return taken;
  }
  // At most 8 bytes.
  uint64_t Little(size_t size) {
    const std::string_view bytes = Take(size);
    uint64_t number = 0;
    for (size_t i = bytes.size(); i > 0; --i) number = number << 8 | static_cast<uint8_t>(bytes[i - 1]);
    return number;
  }
  uint64_t Big(size_t size) {
    uint64_t number = 0;
    for (const char byte : Take(size)) number = number << 8 | static_cast<uint8_t>(byte);
    return number;
  }
  // The protocol's number of 1, 3, 4 or 9 bytes.
  uint64_t Packed() {
    const uint64_t first = Little(1);
    return first < 252 ? first : Little(first == 252 ? 2 : first == 253 ? 3 : 8);
  }

  std::string_view rest() const { return rest_; }
  bool failed() const { return failed_; }

 private:
  std::string_view rest_;
  bool failed_ = false;
};

}  // namespace terrane::relational
