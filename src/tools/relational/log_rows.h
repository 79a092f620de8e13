// The rows in the binary log of MySQL and MariaDB. They are only split into columns; few values are ever needed. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "tools/relational/log_bytes.h"
#include "tools/relational/table.h"

namespace terrane::relational {

struct LogColumn {
  uint8_t type = 0;         // the protocol's number
  uint32_t size = 0;        // bytes of a value, or
  uint8_t length_size = 0;  // bytes of the length that precedes a value
  uint8_t digits = 0, scale = 0;
};

// What a table map event says.
struct LogTable {
  TableName name;
  std::vector<LogColumn> columns;
};

struct LogCell {
  bool present = false;  // the image has this column
  bool null = false;
  std::string_view bytes;
};
using LogImage = std::vector<LogCell>;  // a row before or after its change, with a cell for each column

// kDataLoss for both: the bytes are damaged, or have a column type that this reader does not know.
absl::Status ReadLogColumns(LogBytes* event, LogTable* table);
absl::Status ReadLogImage(const LogTable& table, std::string_view present, LogBytes* event, LogImage* image);

// The value as SELECT returns it, except that text is still in the column's character set. nullopt: the log's type does
// not fit the column, so the table has been altered since.
std::optional<std::string> CellOfLog(const Column& column, const LogColumn& logged, std::string_view bytes);

}  // namespace terrane::relational
