// A fast reader for plain JSON documents, on top of simdjson.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace terrane::formats {

// Returns the same BSON as document::DocumentFromJson, in a tenth of the time. nullopt: the text is wrong, or has
// something that only DocumentFromJson knows: a name that begins with $, half of a surrogate pair, a number beyond int64
// and double, or a zero with an exponent. So give it to DocumentFromJson, which alone reads wrappers and explains errors.
//
// Thread-safe, never blocks. Each thread keeps a parser, whose memory grows with its longest text up to 1 MiB.
std::optional<std::string> PlainDocumentFromJson(std::string_view json);

}  // namespace terrane::formats
