// The columns of a table: their names, their types, and the fields that they become.
//
// Pure. Thread-safe after it was made.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/builder.h"
#include "tools/formats/csv_types.h"
#include "tools/formats/document_reader.h"

namespace terrane::formats {

// More than spreadsheets have.
inline constexpr size_t kMaxColumns = 16'384;

struct CsvColumn {
  std::string name;  // address.city is the field `city` of the document `address`
  ColumnType type;
  bool typed = false;    // the header or the user names the type
  bool ignored = false;  // has no name
};

class CsvColumns {
 public:
  // `header` is the first row, such as `_id,name,zip:string`. The names and types of the options override it.
  // kInvalidArgument: two columns become the same field, a field cannot have this name, or there is no such column.
  static absl::StatusOr<CsvColumns> Parse(const std::vector<CsvCell>& header, const CsvOptions& options);

  // About names that may be meant otherwise, each with the option that helps.
  std::vector<std::string> Doubts() const;

  const std::vector<CsvColumn>& columns() const { return columns_; }
  void SetType(size_t column, const ColumnType& type) { columns_[column].type = type; }

  // Converts a row to a document. Errors name the column.
  absl::StatusOr<std::string> ToBson(const std::vector<CsvCell>& row, bool decimal_comma) const;

  // The header with the type of every column.
  std::string Header(char separator) const;

 private:
  // A field with the values of a column, or a document that contains fields.
  struct Node {
    std::string name;
    size_t column = 0;
    std::vector<Node> fields;
    bool is_array = false;  // then `fields` are its elements, in their order
  };

  absl::Status Rename(std::string_view rename);
  absl::Status SetTypes(std::string_view types);
  absl::Status AddField(size_t column);
  absl::Status FindArrays(Node* node) const;
  static bool HasValue(const Node& node, const std::vector<std::optional<document::Value>>& values);
  static void Append(const std::vector<Node>& fields, bool is_array,
                     const std::vector<std::optional<document::Value>>& values, document::Builder* builder);

  std::vector<CsvColumn> columns_;
  std::vector<Node> fields_;
  bool arrays_ = false;
};

// The cell of a header for a column, as Parse reads it.
std::string ColumnTitle(std::string_view name, const ColumnType& type, bool for_spreadsheet);

}  // namespace terrane::formats
