// Joins the parts of a key in one step. Appending them one by one takes several times as long.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <cstring>
#include <string>

namespace terrane::storage {

template <typename Number>
std::array<char, sizeof(Number)> NativeBytes(uint64_t value) {
  return std::bit_cast<std::array<char, sizeof(Number)>>(static_cast<Number>(value));
}

// Returns the end of the copy. Most parts have 8 to 16 bytes, which need no call.
inline char* CopyPart(const char* from, size_t size, char* to) {
  if (size >= 8 && size <= 16) {
    std::memcpy(to, from, 8);
    std::memcpy(to + size - 8, from + size - 8, 8);
  } else if (size > 0) {
    std::memcpy(to, from, size);
  }
  return to + size;
}

// Writes the parts from `offset` on. `out` grows if it is too short. Returns the offset after them.
template <typename... Parts>
size_t JoinAt(size_t offset, std::string* out, const Parts&... parts) {
  const size_t end = (offset + ... + parts.size());
  if (out->size() < end) out->resize(end);
  char* to = out->data() + offset;
  ((to = CopyPart(parts.data(), parts.size(), to)), ...);
  return end;
}

template <typename... Parts>
std::string Joined(const Parts&... parts) {
  std::string out((parts.size() + ...), '\0');
  JoinAt(0, &out, parts...);
  return out;
}

}  // namespace terrane::storage
