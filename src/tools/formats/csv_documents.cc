// Reads tables. Each row is a document.
#include <algorithm>
#include <deque>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "common/base/status.h"
#include "document/json/json_dates.h"
#include "tools/formats/csv_columns.h"
#include "tools/formats/csv_habits.h"
#include "tools/formats/csv_rows.h"
#include "tools/formats/document_reader.h"
#include "tools/formats/text_encoding.h"

namespace terrane::formats {
namespace {

// The types of the columns are guessed from the first rows: at most so many, or so many bytes.
constexpr size_t kSampleRows = 1000;
constexpr size_t kSampleBytes = 1 << 20;
// Some spreadsheets name the separator on the first line of the file: sep=;
constexpr std::string_view kSeparatorLine = "sep=";

class CsvReader : public DocumentReader {
 public:
  CsvReader(std::unique_ptr<ByteSource> utf8, CsvOptions options)
      : source_(std::move(utf8)), options_(std::move(options)), buffer_(kReadBytes) {}

  // Reads the header, and the rows from which the types are guessed.
  absl::Status Begin() {
    std::string begin;
    const size_t lines = kLinesOfPreamble + static_cast<size_t>(options_.skipped_lines.value_or(0));
    for (size_t ends = 0; !ended_ && ends <= lines && begin.size() < kSampleBytes;) {
      TERRANE_RETURN_IF_ERROR(Read());
      begin.append(buffer_.data(), got_);
      ends += static_cast<size_t>(std::count(buffer_.data(), buffer_.data() + got_, '\n'));
    }
    const bool remarks = begin.starts_with(kRemark);
    if (!remarks) TERRANE_RETURN_IF_ERROR(BlankPreamble(&begin));
    separator_ = options_.separator.value_or(GuessSeparatorOf(begin, remarks));
    splitter_.emplace(separator_, remarks);
    splitter_->Feed(begin);
    if (ended_) splitter_->End();
    // A file of refused documents has a header, even if the original file had none. Its columns are renamed already.
    if (remarks) options_.renames.clear();
    Row names{.text = options_.columns};
    if (options_.columns.empty() || remarks) {
      TERRANE_ASSIGN_OR_RETURN(std::optional<CsvRow> header, NextRow());
      if (header && header->text.starts_with(kSeparatorLine)) {
        TERRANE_ASSIGN_OR_RETURN(header, NextRow());
      }
      if (!header) return absl::OkStatus();
      names = {std::string(header->text), header->line};
    }
    size_t bytes = 0;
    while (sample_.size() < kSampleRows && bytes < kSampleBytes) {
      TERRANE_ASSIGN_OR_RETURN(const std::optional<CsvRow> row, NextRow());
      if (!row) break;
      bytes += row->text.size();
      sample_.push_back({std::string(row->text), row->line, row->too_long});
    }
    TERRANE_RETURN_IF_ERROR(ParseHeader(names.text, names.line > 0 ? separator_ : ',', names.line));
    GuessTypes();
    return absl::OkStatus();
  }

  absl::StatusOr<std::optional<FoundDocument>> Next() override {
    if (!sample_.empty()) {
      current_ = std::move(sample_.front());
      sample_.pop_front();
      return Found({current_.text, current_.line, current_.too_long});
    }
    TERRANE_ASSIGN_OR_RETURN(const std::optional<CsvRow> row, NextRow());
    if (!row) return std::nullopt;
    return Found(*row);
  }

  absl::StatusOr<std::string> ToBson(std::string_view text, const DocumentPlace& place) const override {
    absl::StatusOr<std::string> bson = Convert(text);
    if (bson.ok()) return bson;
    absl::Status encoding = CheckUtf8(text, place.line, 1);
    return encoding.ok() ? Annotate(bson.status(), place.ToString()) : encoding;
  }

  std::string Heading() const override { return columns_.Header(separator_); }
  std::string GuessedTypes() const override { return guessed_; }
  std::vector<std::string> Doubts() const override { return doubts_; }

 private:
  struct Row {
    std::string text;
    int64_t line = 0;
    bool too_long = false;
  };

  // The rows of the sample that have cells.
  struct Sample {
    std::vector<std::vector<CsvCell>> rows;
    std::vector<int64_t> lines;
    bool all_quoted = true;
  };
  // How the cells of a column fit a type.
  struct Fit {
    size_t fitting = 0;
    size_t others = 0;
    size_t first_other = 0;  // a row
    bool all() const { return fitting > 0 && others == 0; }
  };

  // Empties the lines before the header, so that the others keep their numbers.
  absl::Status BlankPreamble(std::string* begin) {
    int64_t lines = options_.skipped_lines.value_or(0);
    if (!options_.skipped_lines && options_.columns.empty() && !begin->starts_with(kSeparatorLine)) {
      const Preamble found = FindPreamble(*begin, options_.separator);
      if (found.is_sure) {
        lines = found.lines;
        doubts_.push_back(StrCat("line ", lines + 1, " is taken as the header. To take line 1: --skip-lines 0"));
      } else if (found.lines > 0) {
        doubts_.push_back(StrCat("line 1 is taken as the header, but line ", found.lines + 1,
                                 " looks more like one. To take that: --skip-lines ", found.lines));
      }
    }
    std::string_view rest = *begin;
    for (int64_t line = 0; line < lines; ++line) {
      TakeLine(&rest);
      if (rest.empty()) return InvalidArgument("--skip-lines: the first MiB of the file has no line ", lines + 1);
    }
    *begin = StrCat(std::string(static_cast<size_t>(lines), '\n'), rest);
    return absl::OkStatus();
  }

  static char GuessSeparatorOf(std::string_view text, bool remarks) {
    text.remove_prefix(std::min(text.find_first_not_of("\r\n"), text.size()));
    while (remarks && text.starts_with(kRemark)) {
      text.remove_prefix(std::min(text.find_first_of("\r\n"), text.size()));
      text.remove_prefix(std::min(text.find_first_not_of("\r\n"), text.size()));
    }
    if (text.starts_with(kSeparatorLine) && text.size() > kSeparatorLine.size()) return text[kSeparatorLine.size()];
    return GuessSeparator(text);
  }

  absl::Status ParseHeader(std::string_view text, char separator, int64_t line) {
    TERRANE_RETURN_IF_ERROR(CheckUtf8(text, line, 1));
    absl::StatusOr<std::vector<CsvCell>> cells = SplitCells(text, separator);
    if (!cells.ok()) return Annotate(cells.status(), "the header");
    trims_ = line > 0 && HasBlanksAfterSeparators({*cells});
    if (line > 0) NameIndexColumns(&*cells);
    TERRANE_ASSIGN_OR_RETURN(columns_, CsvColumns::Parse(*cells, options_));
    for (std::string& doubt : columns_.Doubts()) doubts_.push_back(std::move(doubt));
    return absl::OkStatus();
  }

  // pandas and R write the labels of the rows first, without a heading. A value below any other empty heading rather
  // shows that the cells of its row have shifted.
  void NameIndexColumns(std::vector<CsvCell>* header) {
    const auto is_blank = [](const CsvCell& cell) {
      return cell.quoted ? cell.text.empty() : absl::StripAsciiWhitespace(cell.text).empty();
    };
    std::vector<size_t> filled(static_cast<size_t>(std::ranges::find_if_not(*header, is_blank) - header->begin()));
    if (filled.empty() || header->size() > kMaxColumns) return;
    for (const Row& row : sample_) {
      const std::vector<CsvCell> cells = SplitCells(row.text, separator_).value_or(std::vector<CsvCell>());
      for (size_t i = 0; i < std::min(filled.size(), cells.size()); ++i) filled[i] += is_blank(cells[i]) ? 0 : 1;
    }
    for (size_t i = 0; i < filled.size(); ++i) {
      if (2 * filled[i] <= sample_.size()) continue;
      std::string name = StrCat("column", i + 1);
      while (std::ranges::count(*header, name, &CsvCell::text) > 0) name += '_';
      (*header)[i].text = name;
      if (std::ranges::any_of(options_.renames, [&](const std::string& one) { return one.starts_with(name + "="); }))
        continue;
      doubts_.push_back(StrCat("column ", i + 1, " has no heading, and becomes the field ", name,
                               ". For another name: --rename ", name, "=NAME"));
    }
  }

  // Gives each column the first type that fits all its cells in the sample. Cells in quotes are text, unless all cells
  // of the file have quotes.
  void GuessTypes() {
    using Kind = ColumnType::Kind;
    constexpr Kind kGuesses[] = {Kind::kNumber, Kind::kBool, Kind::kObjectId, Kind::kDate};
    const Sample sample = SplitSample();
    GuessDecimalComma(sample);
    for (size_t i = 0; i < columns_.columns().size(); ++i) {
      const CsvColumn& column = columns_.columns()[i];
      if (column.typed || column.ignored) continue;
      for (const Kind kind : kGuesses) {
        if (!FitOf(kind, sample, i, options_.decimal_comma).all()) continue;
        columns_.SetType(i, {.kind = kind});
        break;
      }
      if (column.type.kind == Kind::kString) {
        for (const Kind kind : kGuesses) NoteDoubt(kind, sample, i);
      }
      if (column.type.kind == Kind::kNumber) NoteDoubtfulPoint(sample, i);
      NoteDoubtfulTimes(sample, i);
      StrAppend(&guessed_, guessed_.empty() ? "" : ", ", Printable(column.name), ":", column.type.ToString());
    }
  }

  Sample SplitSample() {
    Sample sample;
    for (const Row& row : sample_) {
      absl::StatusOr<std::vector<CsvCell>> cells = SplitCells(row.text, separator_);
      if (!cells.ok()) continue;
      for (const CsvCell& cell : *cells) sample.all_quoted = sample.all_quoted && (cell.quoted || cell.text.empty());
      sample.rows.push_back(*std::move(cells));
      sample.lines.push_back(row.line);
    }
    trims_ = trims_ || HasBlanksAfterSeparators(sample.rows);
    if (trims_) doubts_.emplace_back("blanks around cells are removed. To keep those of a column: --types NAME:string");
    for (std::vector<CsvCell>& cells : sample.rows) Clean(&cells);
    return sample;
  }

  // Where amounts have commas, spreadsheets separate by semicolons. No number that has a point may change by the guess.
  void GuessDecimalComma(const Sample& sample) {
    if (options_.decimal_comma || separator_ != ';') return;
    bool has_amount = false;
    for (size_t i = 0; i < columns_.columns().size(); ++i) {
      const CsvColumn& column = columns_.columns()[i];
      const bool is_text = column.ignored || (column.typed && column.type.kind <= ColumnType::Kind::kText);
      const bool with_comma = FitOf(ColumnType::Kind::kNumber, sample, i, true).all();
      const bool with_point = FitOf(ColumnType::Kind::kNumber, sample, i, false).all() || (column.typed && !with_comma);
      for (const std::vector<CsvCell>& row : sample.rows) {
        if (is_text || i >= row.size()) continue;
        if (with_point && row[i].text.find_first_of(".,") != std::string::npos) return;
        has_amount = has_amount || (with_comma && IsAmountWithComma(row[i].text));
      }
    }
    options_.decimal_comma = has_amount;
    if (has_amount)
      doubts_.emplace_back("numbers are read with a decimal comma. To keep a column as text: --types NAME:string");
  }

  static std::string Printable(std::string_view text) { return absl::Utf8SafeCEscape(ToAbsl(text)); }

  // For a column that stays text, although most of its cells have this type.
  void NoteDoubt(ColumnType::Kind kind, const Sample& sample, size_t column) {
    constexpr size_t kLongestQuote = 60;
    const Fit fit = FitOf(kind, sample, column, options_.decimal_comma);
    const bool has_commas = kind == ColumnType::Kind::kNumber && FitOf(kind, sample, column, true).all();
    if (fit.others == 0 || (fit.fitting < fit.others && !has_commas)) return;
    const std::string name = Printable(columns_.columns()[column].name);
    const std::string& cell = sample.rows[fit.first_other][column].text;
    doubts_.push_back(StrCat("the column ", name, " is text, because line ", sample.lines[fit.first_other], " has ",
                             cell.size() > kLongestQuote ? "a long text" : StrCat("\"", Printable(cell), "\""), ". ",
                             has_commas ? "If that is a number: --decimal-comma"
                                        : StrCat("--missing TEXT leaves such cells out; --types ", name, ":",
                                                 ColumnType{.kind = kind}.ToString(), " refuses their rows; --types ",
                                                 name, ":string keeps the text")));
  }

  // Between semicolons, the point of 1.234 may separate thousands.
  void NoteDoubtfulPoint(const Sample& sample, size_t column) {
    if (separator_ != ';' || options_.decimal_comma || !FitOf(ColumnType::Kind::kNumber, sample, column, true).all())
      return;
    for (size_t row = 0; row < sample.rows.size(); ++row) {
      if (column >= sample.rows[row].size() || sample.rows[row][column].text.find('.') == std::string::npos) continue;
      doubts_.push_back(
          StrCat("line ", sample.lines[row], " has ", Printable(sample.rows[row][column].text), " in the column ",
                 Printable(columns_.columns()[column].name),
                 ", which is read with a decimal point. If the point separates thousands: --decimal-comma"));
      return;
    }
  }

  bool IsOfId(size_t column) const {
    const std::string& name = columns_.columns()[column].name;
    return name == "_id" || name.starts_with("_id.");
  }

  static bool IsTimeWithZone(const std::string& text) {
    return text.find(':') != std::string::npos &&
           document::ParseIsoDate(FromAbsl(absl::StripAsciiWhitespace(text))).ok();
  }

  // For a column of times that loses their offsets, or that stays text.
  void NoteDoubtfulTimes(const Sample& sample, size_t column) {
    bool has_time = false;
    bool has_offset = false;
    bool lacks_zone = false;
    for (const std::vector<CsvCell>& row : sample.rows) {
      if (column >= row.size() || row[column].text.empty()) continue;
      if (!ReadCell(row[column], {.kind = ColumnType::Kind::kDate}, false).ok()) return;
      const std::string& text = row[column].text;
      has_time = has_time || text.find(':') != std::string::npos;
      has_offset = has_offset || !text.ends_with('Z');
      lacks_zone = lacks_zone || !IsTimeWithZone(text);
    }
    const std::string name = Printable(columns_.columns()[column].name);
    const bool is_date = columns_.columns()[column].type.kind == ColumnType::Kind::kDate;
    if (is_date && has_offset) {
      doubts_.push_back(StrCat("the times of the column ", name,
                               " become dates, which have milliseconds and no offset. ", "To keep the text: --types ",
                               name, ":string"));
    } else if (!is_date && has_time) {
      doubts_.push_back(StrCat("the column ", name, " is text, because it has times ",
                               lacks_zone                     ? "without a zone. If they are in UTC"
                               : has_offset && IsOfId(column) ? "with an offset, which a date loses. For dates"
                                                              : "in quotes. For dates",
                               ": --types ", name, ":date"));
    }
  }

  Fit FitOf(ColumnType::Kind kind, const Sample& sample, size_t column, bool decimal_comma) const {
    using Kind = ColumnType::Kind;
    const auto fits = [&](const CsvCell& cell) {
      if (cell.quoted && !sample.all_quoted) return false;
      // 24 digits alone may be text, except in the column of ids. So may a day without a time.
      const bool may_be_text = columns_.columns()[column].name != "_id" && !cell.text.starts_with("ObjectId(");
      if (kind == Kind::kObjectId && may_be_text) return false;
      if (kind == Kind::kDate && !IsTimeWithZone(cell.text)) return false;
      // Different ids could become the same date.
      if (kind == Kind::kDate && IsOfId(column) && !cell.text.ends_with('Z')) return false;
      const auto value = ReadCell(cell, {.kind = kind}, decimal_comma);
      return value.ok() && *value && (*value)->type() != document::Type::kNull;
    };
    Fit fit;
    for (size_t row = 0; row < sample.rows.size(); ++row) {
      if (column >= sample.rows[row].size() || sample.rows[row][column].text.empty()) continue;
      if (fits(sample.rows[row][column])) {
        ++fit.fitting;
      } else if (fit.others++ == 0) {
        fit.first_other = row;
      }
    }
    return fit;
  }

  void Clean(std::vector<CsvCell>* cells) const {
    const auto& columns = columns_.columns();
    for (size_t i = 0; i < cells->size(); ++i) {
      CsvCell& cell = (*cells)[i];
      const bool is_exact = i < columns.size() && columns[i].typed && columns[i].type.kind <= ColumnType::Kind::kText;
      if (trims_ && !cell.quoted && !is_exact) absl::StripAsciiWhitespace(&cell.text);
      if (std::ranges::count(options_.missing, cell.text) > 0) cell = {};
    }
  }

  absl::StatusOr<std::string> Convert(std::string_view text) const {
    TERRANE_ASSIGN_OR_RETURN(std::vector<CsvCell> cells, SplitCells(text, separator_));
    Clean(&cells);
    return columns_.ToBson(cells, options_.decimal_comma);
  }

  FoundDocument Found(const CsvRow& row) {
    FoundDocument found{.place = {++number_, row.line, 1}, .text = row.text};
    if (row.too_long) {
      found.refused = InvalidArgument("line ", row.line, ": this row has over ", CsvSplitter::kMaxText >> 20,
                                      " MiB of text; the limit is 16 MiB of BSON");
    }
    if (row.text.starts_with(kRemark)) found.text = first_cell_quoted_ = WithFirstCellQuoted(row.text);
    return found;
  }

  // Otherwise the row would be a remark in a file of refused documents.
  std::string WithFirstCellQuoted(std::string_view row) const {
    absl::StatusOr<std::vector<CsvCell>> cells = SplitCells(row, separator_);
    if (!cells.ok()) return std::string(row);
    cells->front().quoted = true;
    std::string quoted;
    for (const CsvCell& cell : *cells) {
      if (!quoted.empty()) quoted.push_back(separator_);
      AppendCell(cell, separator_, &quoted);
    }
    return quoted;
  }

  // Returns the next row. Skips rows that have only empty cells, because spreadsheets write such rows below a table.
  absl::StatusOr<std::optional<CsvRow>> NextRow() {
    const std::string empty = {separator_, ' '};
    while (true) {
      const std::optional<CsvRow> row = splitter_ ? splitter_->Next() : std::nullopt;
      if (row && (row->too_long || row->text.find_first_not_of(empty) != std::string_view::npos)) return row;
      if (row) continue;
      if (ended_) return std::nullopt;
      TERRANE_RETURN_IF_ERROR(Read());
      if (ended_) splitter_->End();
      splitter_->Feed({buffer_.data(), got_});
    }
  }

  absl::Status Read() {
    TERRANE_ASSIGN_OR_RETURN(got_, source_->Read(buffer_.data(), buffer_.size()));
    ended_ = got_ == 0;
    return absl::OkStatus();
  }

  const std::unique_ptr<ByteSource> source_;
  CsvOptions options_;
  bool trims_ = false;  // the cells without quotes
  std::string guessed_;
  std::vector<std::string> doubts_;
  std::vector<char> buffer_;
  size_t got_ = 0;  // bytes in buffer_
  bool ended_ = false;
  char separator_ = ',';
  std::optional<CsvSplitter> splitter_;
  CsvColumns columns_;
  std::deque<Row> sample_;         // rows that are read but not returned yet
  Row current_;                    // the last one of them that was returned
  std::string first_cell_quoted_;  // the text of the last document, if it was changed
  int64_t number_ = 0;
};

}  // namespace

absl::StatusOr<std::unique_ptr<DocumentReader>> ReadCsv(std::unique_ptr<ByteSource> utf8, CsvOptions options) {
  auto reader = std::make_unique<CsvReader>(std::move(utf8), std::move(options));
  TERRANE_RETURN_IF_ERROR(reader->Begin());
  return reader;
}

}  // namespace terrane::formats
