// Tells UTF-8 from other bytes. The texts of documents may have such bytes, but messages, logs and JSON must not. Pure.
//
// Valid are the sequences of Unicode's table 3-7: only the shortest form, no surrogates, nothing above U+10FFFF. NUL is a
// normal character. (libbson's check accepts C0 80 as NUL if NUL is allowed.)
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace terrane {

// The bytes of the character with which the text begins. 0: it begins with none.
size_t Utf8Length(std::string_view text);

bool IsUtf8(std::string_view text);

// For messages: writes each byte that belongs to no character as \xc3.
std::string EscapeBrokenUtf8(std::string text);
// For data: puts U+FFFD in the place of each such byte.
std::string ReplaceBrokenUtf8(std::string text);

}  // namespace terrane
