// An index stores only the beginning of a long value, and a hash of all of it. Pure.
//
//   stored value := an encoding (key_encoding.h) of at most kWholeValueBytes,
//                   or so many bytes of a longer one, and then its XXH3 of 128 bits
//
// No encoding begins with another one, so no stored value does. Shortened values with the same beginning lie side by side, in
// the order of their hashes. Only their documents tell their real order, and whether they meet a condition.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace terrane::document {

inline constexpr size_t kWholeValueBytes = size_t{16} * 1024;
inline constexpr size_t kShortenedValueBytes = kWholeValueBytes + 16;

// Turns the encoding that `values` has from `begin` on into a stored value.
void ShortenValue(size_t begin, std::string* values);

// As TrustedKeySize, for the first stored value.
size_t StoredValueSize(std::string_view values, bool inverted);

}  // namespace terrane::document
