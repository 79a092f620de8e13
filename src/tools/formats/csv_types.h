// The types of a table's columns: how a cell becomes a value and a value becomes a cell.
//
//   string        text
//   string|null   text; null without quotes is null
//   text          text; an apostrophe that keeps a spreadsheet from taking it for a formula is removed
//   text|null
//   number        12 is an int or long, 1.50 a double; long digit strings and 0012 are not numbers
//   int, long, double, decimal
//   bool          true or false, also in capitals
//   date          2024-01-31 or 2024-01-31T12:00:00Z
//   date(%d.%m.%Y)   as strftime writes it, in UTC
//   objectId      24 hexadecimal digits, also as ObjectId(..)
//   json          extended JSON of any type
//
// If a cell is empty, the document does not get the field. Empty quotes are an empty text. Types other than string and
// text read null as null.
//
// Pure, thread-safe.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "document/value.h"
#include "tools/formats/csv_rows.h"

namespace terrane::formats {

struct ColumnType {
  enum class Kind { kString, kText, kNumber, kInt, kLong, kDouble, kDecimal, kBool, kDate, kObjectId, kJson };
  Kind kind = Kind::kString;
  bool or_null = false;     // of string and text
  std::string date_format;  // empty: ISO 8601

  // nullopt: not a type.
  static std::optional<ColumnType> Parse(std::string_view text);
  std::string ToString() const;
};

// nullopt: the document has no such field. kInvalidArgument: the cell is not of this type. With `decimal_comma` numbers
// are written 1.234,50 instead of 1,234.50.
absl::StatusOr<std::optional<document::Value>> ReadCell(const CsvCell& cell, const ColumnType& type,
                                                        bool decimal_comma);

// nullopt: ReadCell would not return the same value.
std::optional<CsvCell> WriteCell(document::ValueView value, const ColumnType& type, bool decimal_comma);

// Adds an apostrophe to text that a spreadsheet would take for a formula, also if the text already begins with one.
// WithoutApostrophe removes it again.
std::string WithApostrophe(std::string_view text);
std::string_view WithoutApostrophe(std::string_view text);

}  // namespace terrane::formats
