// Cuts the text of a table (CSV, TSV) into rows, and rows into cells.
//
// A row ends with its line, but a cell in quotes may have several lines. Quotes inside of such a cell are doubled.
// Blanks before and after the quotes are ignored.
//
// Pure, not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace terrane::formats {

struct CsvRow {
  std::string_view text;  // without the end of the line; until the next call of Feed or Next
  int64_t line = 0;       // on which it begins, from 1
  bool too_long = false;  // there was more than the limit; `text` is empty
};

// Finds the rows. Skips empty lines.
//
// If a cell has no closing quote, or text after it, the row ends with the line on which the cell begins. So a missing
// quote spoils one row and not those that follow.
class CsvSplitter {
 public:
  // A document of 16 MiB, with room for quotes and JSON inside of cells.
  static constexpr size_t kMaxText = 128 << 20;

  // `remarks`: skip lines that begin with kRemark.
  CsvSplitter(char separator, bool remarks, size_t max_text = kMaxText)
      : separator_(separator), remarks_(remarks), max_text_(max_text) {}

  // Takes more of the text, which may be cut anywhere.
  void Feed(std::string_view text);
  // Says that there is no more text.
  void End() { ended_ = true; }
  // nullopt: more text is needed, or after End there is no row left.
  std::optional<CsvRow> Next();

 private:
  enum class State { kRowBegin, kCellBegin, kPlain, kQuoted, kAfterQuote, kToLineEnd };

  // Moves at_ to the end of the row. False: more text is needed.
  bool FindEnd();
  void EndAtFirstLineOfCell();
  // nullopt: more text is needed to say.
  std::optional<bool> BeginsRemark() const;

  const char separator_;
  const bool remarks_;
  const size_t max_text_;
  bool ended_ = false;
  std::string text_;
  size_t begin_ = 0;  // of the current row
  size_t at_ = 0;     // the next character to read
  int64_t line_ = 1;  // the line of at_
  int64_t begin_line_ = 1;
  State state_ = State::kRowBegin;
  bool after_return_ = false;  // the last character was a carriage return; a line feed belongs to it
  bool remark_ = false;        // the current row is a remark
  bool too_long_ = false;      // the beginning of the current row is dropped
  // Where the first line of the current cell ends, if the cell is in quotes and has several lines.
  std::optional<size_t> cell_line_end_;
  int64_t cell_line_ = 0;
};

// The separators that GuessSeparator knows.
inline constexpr std::string_view kSeparators = ",;\t|";

struct CsvCell {
  std::string text;
  bool quoted = false;
};

// kInvalidArgument: a quote is missing or not doubled.
absl::StatusOr<std::vector<CsvCell>> SplitCells(std::string_view row, char separator);

// Appends a cell to `row`, as SplitCells reads it.
void AppendCell(const CsvCell& cell, char separator, std::string* row);

// Guesses the separator of a table that begins with `text`: comma, semicolon, tab or |, whichever occurs most often in
// the first row.
char GuessSeparator(std::string_view text);

}  // namespace terrane::formats
