#include "tools/table.h"

#include <algorithm>

#include "common/base/escaped_output.h"

namespace terrane::tools {
namespace {

// Characters, not bytes.
size_t Width(const std::string& text) {
  return static_cast<size_t>(std::count_if(text.begin(), text.end(), [](char c) { return (c & 0xC0) != 0x80; }));
}

}  // namespace

std::vector<std::string> Table(const std::vector<Column>& columns, const std::vector<std::vector<std::string>>& given) {
  // Before they are measured. A name may also have the end of a line.
  std::vector<std::vector<std::string>> rows = given;
  for (auto& row : rows) std::ranges::transform(row, row.begin(), EscapeControls);
  std::vector<size_t> widths;
  for (size_t i = 0; i < columns.size(); ++i) {
    widths.push_back(columns[i].least);
    for (const auto& row : rows) {
      if (i < row.size()) widths[i] = std::max(widths[i], Width(row[i]));
    }
  }
  std::vector<std::string> lines;
  for (const auto& row : rows) {
    std::string line;
    for (size_t i = 0; i < std::min(row.size(), columns.size()); ++i) {
      const std::string blank(widths[i] - Width(row[i]), ' ');
      line += (i == 0 ? "" : "  ") + (columns[i].right ? blank + row[i] : row[i] + blank);
    }
    line.erase(line.find_last_not_of(' ') + 1);
    lines.push_back(std::move(line));
  }
  return lines;
}

}  // namespace terrane::tools
