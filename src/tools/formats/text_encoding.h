// Converts text from any encoding to UTF-8.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "tools/formats/byte_source.h"

namespace terrane::formats {

// U+FEFF in UTF-8. Some programs write it at the beginning of a text.
inline constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";

// Bytes that never occur in UTF-8. They replace bytes that are invalid in the source's encoding, so that only the
// document that contains them is refused.
inline constexpr std::string_view kUnreadable = "\xc0\x80";

// Returns the text of `source` as UTF-8, without byte-order mark. If the text begins with a mark, the mark determines
// the encoding. Otherwise `encoding` does, a name that iconv knows, such as windows-1252. If that is empty, NUL bytes
// between the first characters show UTF-16 or UTF-32, and all other text is passed on unchanged and unchecked.
// kInvalidArgument: `encoding` is unknown. Read returns kInvalidArgument if the source is not text.
absl::StatusOr<std::unique_ptr<ByteSource>> ToUtf8(std::unique_ptr<ByteSource> source, const std::string& encoding);

// kInvalidArgument: the text is not UTF-8. Names the first wrong byte, its place (the text begins at `line` and
// `column`), and the option that reads other encodings.
absl::Status CheckUtf8(std::string_view text, int64_t line, int64_t column);

// Returns the text as UTF-8, for a person to check. Bytes that are not UTF-8 are read as Windows-1252, the most common
// of the other encodings. U+FFFD replaces kUnreadable and bytes that Windows-1252 does not know.
std::string GuessText(std::string_view text);

}  // namespace terrane::formats
