// Documents as MongoDB's shells print them: {_id: ObjectId('..'), at: ISODate('2024-01-31'), name: /^A/i}.
// Only literals are read; nothing is run. Pure, thread-safe.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "tools/formats/document_reader.h"

namespace terrane::formats {

// A string, a regular expression without its options, or a comment. Brackets mean nothing in them.
struct ShellLiteral {
  size_t bytes = 0;
  bool closed = false;  // otherwise it ends with its line, or with the text
};
// REQUIRES: the text begins with one of " ' ` /
ShellLiteral ShellLiteralAt(std::string_view text);

// The result passes document::ValidateDocument. kInvalidArgument names the line.
absl::StatusOr<std::string> DocumentFromShell(std::string_view text, const DocumentPlace& place);

}  // namespace terrane::formats
