#include "tools/cutover/mysql/catalog.h"

#include <algorithm>

#include "common/base/status.h"
#include "common/base/suggest.h"
#include "tools/relational/sql_text.h"

namespace terrane::cutover {
namespace {

using relational::Row;
using relational::Table;
using relational::TableName;
using relational::TextLiteral;

absl::StatusOr<std::vector<Row>> DescribeTable(Connection& mysql, std::string_view columns, std::string_view view,
                                               const TableName& name, std::string_view rest = "") {
  return mysql.Query(StrCat("SELECT ", columns, " FROM information_schema.", view, " WHERE TABLE_SCHEMA = ",
                            TextLiteral(name.database), " AND TABLE_NAME = ", TextLiteral(name.table), rest));
}

absl::StatusOr<std::string> DefinitionOf(Connection& mysql, const TableName& name) {
  TERRANE_ASSIGN_OR_RETURN(const std::vector<Row> rows, mysql.Query("SHOW CREATE TABLE " + name.Quoted()));
  return rows.empty() ? "" : rows[0][1].value_or("");
}

absl::Status LoadColumns(Connection& mysql, Table* table) {
  TERRANE_ASSIGN_OR_RETURN(
      const std::vector<Row> rows,
      DescribeTable(mysql, "COLUMN_NAME, COLUMN_TYPE, CHARACTER_SET_NAME, COLLATION_NAME, IS_NULLABLE, EXTRA",
                    "COLUMNS", table->name, " ORDER BY ORDINAL_POSITION"));
  for (const Row& row : rows) {
    relational::Column column = relational::ColumnOfType(row[0].value_or(""), row[1].value_or(""));
    column.charset = row[2].value_or("");
    column.collation = row[3].value_or("");
    column.nullable = row[4] == "YES";
    const std::string extra = relational::Lower(row[5].value_or(""));
    column.generated = extra.find(" generated") != std::string::npos;
    column.auto_increment = extra.find("auto_increment") != std::string::npos;
    table->columns.push_back(std::move(column));
  }
  return absl::OkStatus();
}

// SHOW INDEX has the order in which the server chooses a key.
absl::Status LoadIndexes(Connection& mysql, Table* table) {
  TERRANE_ASSIGN_OR_RETURN(const std::vector<Row> rows, mysql.Query("SHOW INDEX FROM " + table->name.Quoted()));
  for (const Row& row : rows) {
    const auto& [not_unique, name, column, prefix, type] = std::tie(row[1], row[2], row[4], row[7], row[10]);
    if (table->indexes.empty() || table->indexes.back().name != name)
      table->indexes.push_back({.name = name.value_or(""), .unique = not_unique == "0"});
    relational::TableIndex& index = table->indexes.back();
    index.columns.push_back(column.value_or(""));
    // Elsewhere a hash stands for values that are too long for an index.
    const bool is_ordinary = type == "BTREE" || (type == "HASH" && table->engine == "MEMORY");
    index.plain = index.plain && column && !prefix && is_ordinary;
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::vector<std::string>> ListTables(Connection& mysql, const std::string& database) {
  TERRANE_ASSIGN_OR_RETURN(const std::vector<Row> rows,
                           mysql.Query("SHOW FULL TABLES FROM " + relational::QuoteName(database)));
  std::vector<std::string> names;
  for (const Row& row : rows) {
    if (row[1] != "VIEW" && row[1] != "SEQUENCE" && row[0] != relational::kCutoverTable)
      names.push_back(row[0].value_or(""));
  }
  std::sort(names.begin(), names.end());
  return names;
}

absl::StatusOr<Table> LoadTable(Connection& mysql, const TableName& name) {
  TERRANE_ASSIGN_OR_RETURN(const std::vector<Row> rows, DescribeTable(mysql, "TABLE_NAME, ENGINE, TABLE_ROWS", "TABLES",
                                                                      name, " AND TABLE_TYPE <> 'VIEW'"));
  // The log has the name as the server spells it.
  const auto row = std::find_if(rows.begin(), rows.end(), [&](const Row& found) { return found[0] == name.table; });
  if (row == rows.end()) return NotFound("MySQL has no table ", name.Text(), " that this user may read");
  Table table{name, (*row)[1].value_or(""), NumberOf((*row)[2])};
  TERRANE_RETURN_IF_ERROR(LoadColumns(mysql, &table));
  TERRANE_RETURN_IF_ERROR(LoadIndexes(mysql, &table));
  TERRANE_ASSIGN_OR_RETURN(const std::string definition, DefinitionOf(mysql, name));
  ReadDefinition(definition, &table);
  return table;
}

absl::StatusOr<relational::Model> LoadModel(Connection& mysql, const relational::Mapping& mapping, bool cascades) {
  const std::string& database = mapping.source.database;
  std::vector<TableName> wanted;
  for (const relational::CollectionRule& rule : mapping.collections) {
    wanted.push_back({database, rule.rows.table});
    for (const relational::EmbedRule& embed : rule.embed) wanted.push_back({database, embed.rows.table});
  }
  relational::Tables tables;
  for (size_t i = 0, mapped = wanted.size(); i < wanted.size(); ++i) {
    const TableName name = wanted[i];
    if (tables.contains(name)) continue;
    absl::StatusOr<Table> table = LoadTable(mysql, name);
    if (absl::IsNotFound(table.status())) {
      if (i >= mapped) return FailedPrecondition(MessageOf(table.status()), ", but a foreign key cascades from it");
      TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> names, ListTables(mysql, database));
      return FailedPrecondition(MessageOf(table.status()), DidYouMean(name.table, names));
    }
    TERRANE_RETURN_IF_ERROR(table.status());
    for (const relational::ForeignKey& key : table->foreign_keys) {
      if (cascades && key.Acts()) wanted.push_back(key.parent);
    }
    tables[name] = *std::move(table);
  }
  return relational::Model::Make(mapping, std::move(tables));
}

absl::Status CheckModel(Connection& mysql, const relational::Mapping& mapping, const relational::Model& model) {
  TERRANE_ASSIGN_OR_RETURN(const relational::Model now, LoadModel(mysql, mapping, /*cascades=*/true));
  const auto indexes_of = [](const relational::Model& one) {
    std::string text;
    for (const auto& [name, table] : one.tables) {
      for (const relational::TableIndex& index : table.indexes) {
        StrAppend(&text, name.Quoted(), index.unique ? "u" : "", index.plain ? "p" : "");
        for (const std::string& column : index.columns) StrAppend(&text, relational::QuoteName(column));
      }
    }
    return text;
  };
  const bool is_same = now.Description() == model.Description() && indexes_of(now) == indexes_of(model);
  return is_same ? absl::OkStatus() : Aborted("the definition of a table has changed");
}

// information_schema of MySQL 8 may have a number that is a day old.
absl::StatusOr<int64_t> NextAutoIncrement(Connection& mysql, const Table& table) {
  if (std::none_of(table.columns.begin(), table.columns.end(),
                   [](const auto& column) { return column.auto_increment; }))
    return 0;
  TERRANE_ASSIGN_OR_RETURN(const std::string definition, DefinitionOf(mysql, table.name));
  const std::vector<relational::Token> tokens = relational::Tokenize(definition);
  for (size_t i = 0; i + 2 < tokens.size(); ++i) {
    if (tokens[i].Is("auto_increment") && tokens[i + 1].Is("=")) return NumberOf(tokens[i + 2].text);
  }
  return 1;
}

}  // namespace terrane::cutover
