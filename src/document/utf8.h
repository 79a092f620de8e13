// Checks UTF-8.
#pragma once

#include <string_view>

namespace terrane::document {

// Accepts the sequences of Unicode's table 3-7: only the shortest form, no surrogates, nothing above U+10FFFF. NUL is a
// normal character. (libbson's check accepts C0 80 as NUL if NUL is allowed.)
bool IsUtf8(std::string_view text);

// The longest beginning with at most so many bytes that does not end within a character.
std::string_view Utf8Prefix(std::string_view text, size_t bytes);

}  // namespace terrane::document
