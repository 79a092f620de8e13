// Internal: texts and their code points.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "document/value.h"

namespace terrane::document::expression {

// The text of a string, number, bool, date or ObjectId, as $toString gives it. nullopt: another type.
std::optional<std::string> ToText(ValueView value);

// Like text.find(wanted, from), but the time never grows with the product of the two lengths.
size_t FindText(std::string_view text, std::string_view wanted, size_t from = 0);

// Whether the byte belongs to the character before it.
bool IsContinuation(char c);
size_t CountCodePoints(std::string_view text);
// Where the code point n begins, from 0 on. The size of the text if there are not so many.
size_t ByteOfCodePoint(std::string_view text, size_t n);

}  // namespace terrane::document::expression
