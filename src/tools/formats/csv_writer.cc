// Writes documents as a table. Each top-level field becomes a column.
//
// The header names all columns and their types. So the documents are kept in a temporary file until the last one has
// arrived.
#include <errno.h>
#include <string.h>

#include <algorithm>
#include <bitset>
#include <filesystem>
#include <fstream>
#include <unordered_map>
#include <vector>

#include "common/base/status.h"
#include "common/base/utf8.h"
#include "tools/formats/csv_columns.h"
#include "tools/formats/document_writer.h"
#include "tools/formats/text_encoding.h"

namespace terrane::formats {
namespace {

using Kind = ColumnType::Kind;

constexpr int64_t kDocumentsBetweenChecks = 1000;

// The types that a column may have, in order of preference. The last one fits all values.
constexpr size_t kTypes = 11;
constexpr size_t kJsonType = kTypes - 1;

std::vector<ColumnType> TypesOfColumns(bool for_spreadsheet) {
  const Kind text = for_spreadsheet ? Kind::kText : Kind::kString;
  std::vector<ColumnType> types = {{.kind = text}, {.kind = text, .or_null = true}};
  for (const Kind kind : {Kind::kInt, Kind::kLong, Kind::kDouble, Kind::kNumber, Kind::kDecimal, Kind::kBool,
                          Kind::kDate, Kind::kObjectId, Kind::kJson}) {
    types.push_back({.kind = kind});
  }
  return types;
}

class CsvWriter : public DocumentWriter {
 public:
  CsvWriter(std::ostream& out, const OutputOptions& options)
      : out_(out), options_(options), types_(TypesOfColumns(options.for_spreadsheet)) {}

  absl::Status Add(std::string_view bson) override {
    if (!kept_.is_open()) TERRANE_RETURN_IF_ERROR(Open());
    std::optional<size_t> before;
    for (const document::Field& field : document::Fields(bson)) {
      TERRANE_ASSIGN_OR_RETURN(const size_t column, ColumnOf(field.name, before));
      std::bitset<kTypes>& possible = columns_[column].types;
      for (size_t type = 0; type < kJsonType; ++type) {
        if (possible[type]) possible[type] = WriteCell(field.value, types_[type], options_.decimal_comma).has_value();
      }
      before = column;
    }
    kept_ << bson;
    return kept_ ? absl::OkStatus() : CannotKeep();
  }

  absl::Status Finish() override {
    if (options_.for_spreadsheet) out_ << kByteOrderMark;
    if (columns_.empty()) return absl::OkStatus();
    WriteHeader();
    kept_.seekg(0);
    std::string bson;
    for (int64_t written = 0; ReadKept(&bson); ++written) {
      if (written % kDocumentsBetweenChecks == 0 && options_.interrupted()) return absl::CancelledError("interrupted");
      WriteRow(bson);
    }
    return kept_.eof() ? absl::OkStatus() : CannotKeep();
  }

 private:
  struct Column {
    std::string name;
    std::bitset<kTypes> types;  // that fit all values so far
    size_t type = 0;            // the first of them
  };

  absl::Status Open() {
    kept_.open(options_.temporary_file, std::ios::binary | std::ios::in | std::ios::out | std::ios::trunc);
    if (!kept_) return CannotKeep();
    // The file loses its name but can still be used. It disappears when it is closed. If this fails, the file stays.
    std::error_code ignored;
    std::filesystem::remove(options_.temporary_file, ignored);
    return absl::OkStatus();
  }

  absl::Status CannotKeep() const {
    return MakeStatus(absl::StatusCode::kUnknown, "cannot keep the documents in ", options_.temporary_file, ": ",
                      strerror(errno));
  }

  // Returns the column of a field. A new column is placed after that of the previous field, to keep the order of the
  // fields.
  absl::StatusOr<size_t> ColumnOf(std::string_view name, std::optional<size_t> before) {
    const auto [found, is_new] = by_name_.try_emplace(std::string(name), columns_.size());
    if (!is_new) return found->second;
    if (name.empty() || name.find('.') != std::string_view::npos) {
      return InvalidArgument("a table has no column for the field \"", name, "\": its name ",
                             name.empty() ? "is empty" : "contains a dot", ". --format ndjson keeps it");
    }
    if (columns_.size() == kMaxColumns) {
      return InvalidArgument("the documents have more than ", kMaxColumns,
                             " different fields, too many for a table. --format ndjson keeps them");
    }
    const auto place = before ? std::find(order_.begin(), order_.end(), *before) + 1 : order_.begin();
    order_.insert(place, columns_.size());
    columns_.push_back({.name = std::string(name), .types = std::bitset<kTypes>().set()});
    return columns_.size() - 1;
  }

  void WriteHeader() {
    std::vector<CsvCell> titles(columns_.size());
    for (size_t i = 0; i < columns_.size(); ++i) {
      Column& column = columns_[i];
      while (!column.types[column.type]) ++column.type;
      titles[i].text = options_.types ? ColumnTitle(column.name, types_[column.type], options_.for_spreadsheet)
                       : options_.for_spreadsheet ? WithApostrophe(column.name)
                                                  : column.name;
    }
    // In quotes, so that a reader does not take a character of a name for the separator.
    for (CsvCell& title : titles) title.quoted = title.text.find_first_of(kSeparators) != std::string::npos;
    WriteCells(titles);
  }

  void WriteRow(std::string_view bson) {
    std::vector<CsvCell> cells(columns_.size());
    std::vector<bool> is_filled(columns_.size());
    for (const document::Field& field : document::Fields(bson)) {
      const size_t column = by_name_.find(std::string(field.name))->second;
      if (is_filled[column]) continue;  // of several fields with one name, the first counts
      is_filled[column] = true;
      cells[column] = *WriteCell(field.value, types_[columns_[column].type], options_.decimal_comma);
    }
    WriteCells(cells);
  }

  void WriteCells(const std::vector<CsvCell>& cells) {
    row_.clear();
    for (const size_t column : order_) {
      if (column != order_[0]) row_.push_back(options_.separator);
      AppendCell(cells[column], options_.separator, &row_);
    }
    row_ = ReplaceBrokenUtf8(std::move(row_));
    out_ << row_ << "\n";
  }

  // False: there is no further document.
  bool ReadKept(std::string* bson) {
    bson->resize(sizeof(uint32_t));
    if (!kept_.read(bson->data(), sizeof(uint32_t))) return false;
    uint32_t size = 0;  // little endian, as on every machine that this runs on
    memcpy(&size, bson->data(), sizeof size);
    bson->resize(size);
    return static_cast<bool>(kept_.read(bson->data() + sizeof size, static_cast<std::streamsize>(size - sizeof size)));
  }

  std::ostream& out_;
  const OutputOptions options_;
  const std::vector<ColumnType> types_;
  std::fstream kept_;
  std::vector<Column> columns_;
  std::vector<size_t> order_;  // of columns_, from left to right
  std::unordered_map<std::string, size_t> by_name_;
  std::string row_;
};

}  // namespace

std::unique_ptr<DocumentWriter> WriteCsv(std::ostream& out, const OutputOptions& options) {
  return std::make_unique<CsvWriter>(out, options);
}

}  // namespace terrane::formats
