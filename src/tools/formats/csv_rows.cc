#include "tools/formats/csv_rows.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "common/base/status.h"
#include "tools/formats/file_format.h"

namespace terrane::formats {
namespace {

constexpr char kQuote = '"';

bool EndsLine(char c) {
  return c == '\n' || c == '\r';
}

}  // namespace

void CsvSplitter::Feed(std::string_view text) {
  if (begin_ > 0) {
    text_.erase(0, begin_);
    at_ -= begin_;
    if (cell_line_end_) *cell_line_end_ -= begin_;
    begin_ = 0;
  }
  text_.append(text);
}

std::optional<CsvRow> CsvSplitter::Next() {
  while (FindEnd()) {
    const CsvRow row{too_long_ ? std::string_view() : std::string_view(text_).substr(begin_, at_ - begin_), begin_line_,
                     too_long_};
    const bool skip = remark_ || (row.text.empty() && !too_long_);
    if (at_ < text_.size()) {
      after_return_ = text_[at_] == '\r';
      ++at_;
      ++line_;
    }
    begin_ = at_;
    state_ = State::kRowBegin;
    remark_ = too_long_ = false;
    cell_line_end_.reset();
    if (!skip) return row;
  }
  return std::nullopt;
}

bool CsvSplitter::FindEnd() {
  for (; at_ < text_.size(); ++at_) {
    const char c = text_[at_];
    if (std::exchange(after_return_, false) && c == '\n') {
      if (state_ == State::kRowBegin) begin_ = at_ + 1;
      continue;
    }
    if (at_ - begin_ > max_text_) {
      if (cell_line_end_) {
        EndAtFirstLineOfCell();
        return true;
      }
      too_long_ = true;
      state_ = State::kToLineEnd;
      begin_ = at_;
    }
    if (state_ == State::kRowBegin) {
      const std::optional<bool> remark = BeginsRemark();
      if (!remark) return false;
      begin_line_ = line_;
      remark_ = *remark;
      state_ = remark_ ? State::kToLineEnd : State::kCellBegin;
    }
    if (state_ == State::kQuoted) {
      if (c == kQuote) {
        state_ = State::kAfterQuote;
      } else if (EndsLine(c)) {
        if (!cell_line_end_) {
          cell_line_end_ = at_;
          cell_line_ = line_;
        }
        after_return_ = c == '\r';
        ++line_;
      }
      continue;
    }
    if (EndsLine(c)) return true;
    if (state_ == State::kToLineEnd) continue;
    if (c == separator_) {
      state_ = State::kCellBegin;
      cell_line_end_.reset();
    } else if (state_ == State::kCellBegin) {
      if (c != ' ') state_ = c == kQuote ? State::kQuoted : State::kPlain;
    } else if (state_ == State::kAfterQuote) {
      if (c == kQuote && text_[at_ - 1] == kQuote) {
        state_ = State::kQuoted;
      } else if (c != ' ') {
        if (cell_line_end_) {
          EndAtFirstLineOfCell();
          return true;
        }
        state_ = State::kToLineEnd;
      }
    }
  }
  if (!ended_ || begin_ == text_.size()) return false;
  if (state_ == State::kQuoted && cell_line_end_) EndAtFirstLineOfCell();
  return true;
}

void CsvSplitter::EndAtFirstLineOfCell() {
  at_ = *cell_line_end_;
  line_ = cell_line_;
}

std::optional<bool> CsvSplitter::BeginsRemark() const {
  const std::string_view begin = std::string_view(text_).substr(at_, kRemark.size());
  if (!remarks_ || !kRemark.starts_with(begin)) return false;
  if (begin.size() == kRemark.size()) return true;
  return ended_ ? std::optional<bool>(false) : std::nullopt;
}

absl::StatusOr<std::vector<CsvCell>> SplitCells(std::string_view row, char separator) {
  std::vector<CsvCell> cells;
  size_t at = 0;
  while (true) {
    CsvCell& cell = cells.emplace_back();
    const size_t first = row.find_first_not_of(' ', at);
    if (first != std::string_view::npos && row[first] == kQuote) {
      cell.quoted = true;
      at = first + 1;
      while (true) {
        const size_t quote = row.find(kQuote, at);
        if (quote == std::string_view::npos) {
          return InvalidArgument("the quote at the beginning of cell ", cells.size(), " has no closing quote");
        }
        cell.text.append(row, at, quote - at);
        at = quote + 1;
        if (at == row.size() || row[at] != kQuote) break;
        cell.text.push_back(kQuote);
        ++at;
      }
      at = std::min(row.find_first_not_of(' ', at), row.size());
      if (at < row.size() && row[at] != separator) {
        return InvalidArgument("cell ", cells.size(),
                               " has text after its closing quote; a quote inside of a cell is written twice");
      }
    } else {
      const size_t end = std::min(row.find(separator, at), row.size());
      cell.text = row.substr(at, end - at);
      at = end;
    }
    if (at == row.size()) return cells;
    ++at;
  }
}

void AppendCell(const CsvCell& cell, char separator, std::string* row) {
  const std::string_view text = cell.text;
  const bool quoted = cell.quoted || text.find_first_of("\"\n\r") != std::string_view::npos ||
                      text.find(separator) != std::string_view::npos || text.starts_with(kRemark) ||
                      (!text.empty() && (absl::ascii_isspace(text.front()) || absl::ascii_isspace(text.back())));
  if (!quoted) {
    row->append(text);
    return;
  }
  row->push_back(kQuote);
  for (const char c : text) {
    if (c == kQuote) row->push_back(kQuote);
    row->push_back(c);
  }
  row->push_back(kQuote);
}

char GuessSeparator(std::string_view text) {
  size_t counts[kSeparators.size()] = {};
  bool quoted = false;
  for (const char c : text) {
    if (c == kQuote) quoted = !quoted;
    if (quoted) continue;
    if (EndsLine(c)) break;
    if (const size_t i = kSeparators.find(c); i != std::string_view::npos) ++counts[i];
  }
  return kSeparators[std::max_element(std::begin(counts), std::end(counts)) - std::begin(counts)];
}

}  // namespace terrane::formats
