// Little-endian numbers in BSON, big-endian numbers in keys, and writing of elements.
#pragma once

#include <endian.h>

#include <bit>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <string>
#include <string_view>

#include "document/work_meter.h"

namespace terrane::document {

static_assert(std::endian::native == std::endian::little, "BSON is read in place");

[[noreturn, gnu::cold]] inline void BreakPromise(const char* promise) {
  std::fprintf(stderr, "terrane::document: broken promise: %s\n", promise);
  std::abort();
}

// Ends the process if `condition` is false: our own code has broken a rule of this library.
inline void Require(bool condition, const char* promise) {
  if (!condition) BreakPromise(promise);
}

template <typename T>
T LoadLittle(std::string_view bytes, size_t offset = 0) {
  T value;
  if (bytes.size() < offset + sizeof(T)) return T{};
  std::memcpy(&value, bytes.data() + offset, sizeof(T));
  return value;
}

template <typename T>
void AppendLittle(T value, std::string* out) {
  out->append(reinterpret_cast<const char*>(&value), sizeof(T));
}

template <typename T>
void AppendBig(T value, std::string* out) {
  const uint64_t big = htobe64(static_cast<uint64_t>(value));
  out->append(reinterpret_cast<const char*>(&big) + sizeof(big) - sizeof(T), sizeof(T));
}

template <typename T>
T LoadBig(std::string_view bytes) {
  uint64_t big = 0;
  std::memcpy(&big, bytes.data(), sizeof(T));
  return static_cast<T>(be64toh(big) >> 8 * (sizeof(big) - sizeof(T)));
}

// Begins a document. Returns its start, which CloseDocument needs.
inline size_t OpenDocument(std::string* out) {
  AppendLittle(uint32_t{0}, out);
  return out->size() - 4;
}

inline void CloseDocument(size_t start, std::string* out) {
  out->push_back('\0');
  uint32_t size = static_cast<uint32_t>(out->size() - start);
  std::memcpy(out->data() + start, &size, 4);
}

// Appends type byte and name. The value's bytes must follow.
inline void AppendElementHead(uint8_t type, std::string_view name, std::string* out) {
  WorkMeter::Check();
  out->push_back(static_cast<char>(type));
  out->append(name);
  out->push_back('\0');
}

// The same for the element of an array with this number.
inline void AppendArrayHead(uint8_t type, size_t number, std::string* out) {
  if (number >= 1000) return AppendElementHead(type, std::to_string(number), out);
  WorkMeter::Check();
  out->push_back(static_cast<char>(type));
  if (number >= 100) out->push_back(static_cast<char>('0' + number / 100));
  if (number >= 10) out->push_back(static_cast<char>('0' + number / 10 % 10));
  out->push_back(static_cast<char>('0' + number % 10));
  out->push_back('\0');
}

}  // namespace terrane::document
