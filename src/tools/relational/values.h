// Converts between the cells of a column and BSON values (docs/operations/mysql.md has the table). Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "document/value.h"
#include "tools/relational/table.h"

namespace terrane::relational {

// The cell of a date, of which the end may be missing.
inline constexpr std::string_view kDatePattern = "0000-00-00 00:00:00.000000";

// What the cells of a column become.
enum class Form { kBool, kInt32, kInt64, kDecimal, kDouble, kDate, kString, kStrings, kBinary, kUuid, kJson };

// A column with its place in the document.
struct Member {
  Column column;
  std::string field;  // empty: the mapping drops the column
  Form form = Form::kString;
  bool utf8_bytes = false;     // the bytes are UTF-8, whatever character set the column has
  bool same_spelling = false;  // as a foreign key, it has exactly the parent's letters
  absl::TimeZone zone;         // in which the cells are written
};

// The form without a mapping. kInvalidArgument: the type has none.
absl::StatusOr<Form> NaturalForm(const Column& column);
// The form that a mapping names as "type". kInvalidArgument lists those that the column can have.
absl::StatusOr<Form> NamedForm(const Column& column, std::string_view name);

// nullopt: the cell is a zero date, which is left out. kInvalidArgument: the cell does not fit the form.
absl::StatusOr<std::optional<document::Value>> ValueOfCell(const Member& member, std::string_view cell);
// Rounds to what the column can hold. kInvalidArgument: the value has a type that the column cannot take.
absl::StatusOr<std::string> CellOfValue(const Member& member, document::ValueView value);

// The SQL that reads the cell of the table with this alias, in a session with utf8mb4 and UTC.
std::string SelectExpression(const Member& member, std::string_view alias);
// The SQL that writes a cell.
std::string StoredLiteral(const Member& member, const Cell& cell);
// The SQL that is compared with the column. It never fails on letters that the column cannot hold.
std::string ComparedLiteral(const Member& member, const std::string& cell);

// 16 bytes as 123e4567-e89b-12d3-a456-426614174000.
std::string TextOfUuid(std::string_view bytes);

}  // namespace terrane::relational
