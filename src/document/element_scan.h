// Finds the ends of an element's name and value. Private to this library; inline, because scans spend much time here.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <string_view>

#include "document/bytes.h"
#include "document/value.h"

namespace terrane::document {

// A value has `fixed` bytes and, if it begins with a length, so many more.
struct ValueShape {
  bool is_known = false;
  uint8_t fixed = 0;
  bool has_length = false;
  uint8_t least_length = 0;
};
inline constexpr std::array<ValueShape, 256> kValueShapes = [] {
  using enum Type;
  std::array<ValueShape, 256> shapes{};
  const auto set = [&](std::initializer_list<Type> types, ValueShape shape) {
    for (const Type type : types) shapes[static_cast<uint8_t>(type)] = shape;
  };
  set({kUndefined, kNull, kMinKey, kMaxKey}, {true, 0});
  set({kBool}, {true, 1});
  set({kInt32}, {true, 4});
  set({kDouble, kDate, kTimestamp, kInt64}, {true, 8});
  set({kObjectId}, {true, 12});
  set({kDecimal128}, {true, 16});
  set({kString, kSymbol, kCode}, {true, 4, true, 1});
  set({kDbPointer}, {true, 4 + 12, true, 1});
  set({kBinary}, {true, 5, true, 0});
  set({kDocument, kArray}, {true, 0, true, 5});
  set({kCodeWithScope}, {true, 0, true, 14});
  return shapes;
}();

// Greater than `rest` if the value does not fit, or its type is unknown.
[[gnu::always_inline]] inline size_t SizeOfValue(Type type, std::string_view rest) {
  const ValueShape shape = kValueShapes[static_cast<uint8_t>(type)];
  if (shape.has_length) {
    const size_t length = LoadLittle<uint32_t>(rest);
    return length < shape.least_length ? rest.npos : length + shape.fixed;
  }
  if (shape.is_known) return shape.fixed;
  const size_t pattern = type == Type::kRegex ? rest.find('\0') : rest.npos;
  const size_t options = pattern == rest.npos ? pattern : rest.find('\0', pattern + 1);
  return options == rest.npos ? options : options + 1;
}

// Where the name of the first element ends. Names are too short for memchr, so this looks at eight bytes at once.
[[gnu::always_inline]] inline size_t EndOfName(std::string_view elements) {
  constexpr uint64_t kOnes = 0x0101010101010101;
  size_t at = 1;
  for (; at + sizeof(kOnes) <= elements.size(); at += sizeof(kOnes)) {
    const auto word = LoadLittle<uint64_t>(elements, at);
    if (const uint64_t zeros = (word - kOnes) & ~word & (kOnes << 7U); zeros != 0)
      return at + std::countr_zero(zeros) / 8;
  }
  while (at < elements.size() && elements[at] != '\0') ++at;
  return at;
}

// Most names are too short for memcmp.
[[gnu::always_inline]] inline bool SameName(std::string_view a, std::string_view b) {
  const size_t size = a.size();
  if (size != b.size()) return false;
  if (size < 4) return size == 0 || (a[0] == b[0] && a[size / 2] == b[size / 2] && a[size - 1] == b[size - 1]);
  return LoadLittle<uint32_t>(a, size - 4) == LoadLittle<uint32_t>(b, size - 4) &&
         LoadLittle<uint32_t>(a) == LoadLittle<uint32_t>(b) && (size <= 8 || a == b);
}

}  // namespace terrane::document
