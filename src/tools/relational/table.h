// Describes the tables of MySQL and MariaDB. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace terrane::relational {

// A value as SelectExpression (values.h) returns it: UTF-8 text, or the bytes of a binary column. nullopt is NULL.
using Cell = std::optional<std::string>;
using Row = std::vector<Cell>;
// The cells of some columns, of which none is NULL.
using Key = std::vector<std::string>;

enum class Kind {
  kInteger,
  kYear,
  kBit,
  kDecimal,
  kFloat,
  kDouble,
  kDate,
  kDateTime,
  kTimestamp,
  kTime,
  kText,
  kEnum,
  kSet,
  kBinary,
  kUuid,
  kInet,
  kJson,
  kSpatial,
  kUnknown,
};

struct Column {
  std::string name;
  std::string type;  // as the server writes it: "decimal(10,2) unsigned"
  Kind kind = Kind::kUnknown;
  int size = 0;   // bytes of an integer or of BINARY, bits of BIT, digits of DECIMAL
  int scale = 0;  // digits after the point, also of seconds
  int srid = 0;   // of a spatial column that declares one
  bool is_unsigned = false;
  bool is_flag = false;             // TINYINT(1) or BIT(1)
  bool is_padded = false;           // CHAR or BINARY
  std::vector<std::string> labels;  // of ENUM and SET
  std::string charset, collation;   // empty unless it holds text
  bool nullable = false, generated = false, auto_increment = false;

  bool IgnoresCase() const;
};

// Fills in what follows from the type.
Column ColumnOfType(std::string name, std::string type);

struct TableName {
  std::string database, table;

  std::string Quoted() const;
  std::string Text() const { return database + "." + table; }
  bool operator==(const TableName& other) const { return database == other.database && table == other.table; }
  bool operator<(const TableName& other) const {
    return database != other.database ? database < other.database : table < other.table;
  }
};

struct ForeignKey {
  std::vector<std::string> columns;
  TableName parent;
  std::vector<std::string> parent_columns;
  // Whether the server changes the child rows by itself: CASCADE, SET NULL or SET DEFAULT.
  bool acts_on_delete = false, acts_on_update = false;

  bool Acts() const { return acts_on_delete || acts_on_update; }
};

struct TableIndex {
  std::string name;
  std::vector<std::string> columns;
  bool unique = false;
  bool plain = true;  // it has whole columns: no prefix, expression, FULLTEXT or SPATIAL
};

struct Table {
  TableName name;
  std::string engine;
  int64_t estimated_rows = 0;
  std::vector<Column> columns;
  std::vector<TableIndex> indexes;
  std::vector<ForeignKey> foreign_keys;

  // The position of a column. Letter case does not count, as in SQL.
  std::optional<size_t> Find(std::string_view column) const;
  // The primary key, or else the first unique key over NOT NULL columns. Empty if there is neither.
  std::vector<size_t> KeyColumns() const;
};

using Tables = std::map<TableName, Table>;

// Takes foreign keys, SRIDs and MariaDB's JSON columns from the text of SHOW CREATE TABLE. information_schema hides some
// of them from a user who may only read.
void ReadDefinition(std::string_view create_table, Table* table);

}  // namespace terrane::relational
