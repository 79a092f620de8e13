// Recognizes what people and spreadsheets add to a table: lines before the header, blanks, decimal commas. Pure.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "tools/formats/csv_rows.h"

namespace terrane::formats {

// FindPreamble looks at no more.
inline constexpr size_t kLinesOfPreamble = 64;

// Removes a line from the text, and returns it without its end.
std::string_view TakeLine(std::string_view* text);

// Titles and comments before the header.
struct Preamble {
  int64_t lines = 0;
  bool is_sure = false;  // otherwise it may be a table of one column
};
Preamble FindPreamble(std::string_view text, std::optional<char> separator);

// Whether a blank follows each separator, as in `1, Berlin`.
bool HasBlanksAfterSeparators(const std::vector<std::vector<CsvCell>>& rows);

// Whether the cell is an amount such as 1234,50 or 1.234,5, and hardly a list such as 1,2.
bool IsAmountWithComma(std::string_view cell);

}  // namespace terrane::formats
