#include "tools/formats/csv_habits.h"

#include <algorithm>

#include "tools/formats/csv_types.h"

namespace terrane::formats {
namespace {

bool IsFilled(const CsvCell& cell) {
  return cell.text.find_first_not_of(' ') != std::string::npos;
}

bool IsAnyNumber(const CsvCell& cell) {
  const ColumnType number{.kind = ColumnType::Kind::kNumber};
  return IsFilled(cell) && (ReadCell(cell, number, false).ok() || ReadCell(cell, number, true).ok());
}

// Like "zip:string". An export of one column begins with such a line.
bool IsTypedName(std::string_view line) {
  const size_t colon = line.rfind(':');
  return colon != std::string_view::npos && ColumnType::Parse(line.substr(colon + 1)).has_value();
}

}  // namespace

std::string_view TakeLine(std::string_view* text) {
  const std::string_view line = text->substr(0, text->find_first_of("\r\n"));
  text->remove_prefix(line.size());
  text->remove_prefix(text->starts_with("\r\n") ? 2 : std::min<size_t>(text->size(), 1));
  return line;
}

Preamble FindPreamble(std::string_view text, std::optional<char> separator) {
  std::vector<std::string_view> lines;
  while (!text.empty() && lines.size() < kLinesOfPreamble) lines.push_back(TakeLine(&text));
  for (size_t at = 1; at + 1 < lines.size(); ++at) {
    const char between = separator.value_or(GuessSeparator(lines[at]));
    const auto header = SplitCells(lines[at], between);
    const auto row = SplitCells(lines[at + 1], between);
    if (lines[at].starts_with('#') || !header.ok() || !row.ok() || header->size() != row->size()) continue;
    const auto names = std::ranges::count_if(*header, IsFilled);
    if (names < 2 || std::ranges::any_of(*header, IsAnyNumber)) continue;
    bool has_title = false;
    bool has_text = false;
    for (size_t before = 0; before < at; ++before) {
      const auto cells = SplitCells(lines[before], separator.value_or(GuessSeparator(lines[before])));
      const auto filled = cells.ok() ? std::ranges::count_if(*cells, IsFilled) : names;
      const bool is_comment = lines[before].starts_with('#') && filled != names;
      if ((filled > 1 || IsTypedName(lines[before])) && !is_comment) return {};
      has_text = has_text || filled > 0;
      has_title = has_title || (filled > 0 && !is_comment);
    }
    if (!has_text) return {};
    return {static_cast<int64_t>(at), !has_title || std::ranges::any_of(*row, IsAnyNumber)};
  }
  return {};
}

bool HasBlanksAfterSeparators(const std::vector<std::vector<CsvCell>>& rows) {
  bool any = false;
  for (const std::vector<CsvCell>& row : rows) {
    for (size_t i = 1; i < row.size(); ++i) {
      if (row[i].quoted || row[i].text.empty()) continue;
      if (row[i].text.front() != ' ') return false;
      any = true;
    }
  }
  return any;
}

bool IsAmountWithComma(std::string_view cell) {
  const size_t comma = cell.find(',');
  return comma != std::string_view::npos && (cell.size() == comma + 3 || cell.find('.') < comma);
}

}  // namespace terrane::formats
