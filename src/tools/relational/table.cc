#include "tools/relational/table.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "tools/relational/sql_text.h"

namespace terrane::relational {
namespace {

struct NamedType {
  std::string_view name;
  Kind kind;
  int size = 0;
};

constexpr NamedType kNamedTypes[] = {{"tinyint", Kind::kInteger, 1},
                                     {"smallint", Kind::kInteger, 2},
                                     {"mediumint", Kind::kInteger, 3},
                                     {"int", Kind::kInteger, 4},
                                     {"bigint", Kind::kInteger, 8},
                                     {"year", Kind::kYear},
                                     {"bit", Kind::kBit},
                                     {"decimal", Kind::kDecimal},
                                     {"float", Kind::kFloat},
                                     {"double", Kind::kDouble},
                                     {"date", Kind::kDate},
                                     {"datetime", Kind::kDateTime},
                                     {"timestamp", Kind::kTimestamp},
                                     {"time", Kind::kTime},
                                     {"char", Kind::kText},
                                     {"varchar", Kind::kText},
                                     {"tinytext", Kind::kText},
                                     {"text", Kind::kText},
                                     {"mediumtext", Kind::kText},
                                     {"longtext", Kind::kText},
                                     {"enum", Kind::kEnum},
                                     {"set", Kind::kSet},
                                     {"binary", Kind::kBinary},
                                     {"varbinary", Kind::kBinary},
                                     {"tinyblob", Kind::kBinary},
                                     {"blob", Kind::kBinary},
                                     {"mediumblob", Kind::kBinary},
                                     {"longblob", Kind::kBinary},
                                     {"uuid", Kind::kUuid},
                                     {"inet4", Kind::kInet},
                                     {"inet6", Kind::kInet},
                                     {"json", Kind::kJson},
                                     {"geometry", Kind::kSpatial},
                                     {"point", Kind::kSpatial},
                                     {"linestring", Kind::kSpatial},
                                     {"polygon", Kind::kSpatial},
                                     {"multipoint", Kind::kSpatial},
                                     {"multilinestring", Kind::kSpatial},
                                     {"multipolygon", Kind::kSpatial},
                                     {"geometrycollection", Kind::kSpatial},
                                     {"geomcollection", Kind::kSpatial}};

class DefinitionReader {
 public:
  explicit DefinitionReader(std::string_view text) : tokens_(Tokenize(text)) {}

  void Read(Table* table) {
    std::string last_name;
    while (next_ < tokens_.size()) {
      if (Skip({"foreign", "key"})) {
        table->foreign_keys.push_back(ReadForeignKey(table->name.database));
      } else if (Skip({"check", "(", "json_valid", "("})) {
        const std::optional<size_t> column = table->Find(Take());
        if (column && Skip({")", ")"})) table->columns[*column].kind = Kind::kJson;
      } else if (Skip({"srid"})) {
        const std::optional<size_t> column = table->Find(last_name);
        if (int srid = 0; column && absl::SimpleAtoi(Take(), &srid)) table->columns[*column].srid = srid;
      } else if (const Token& token = tokens_[next_++]; token.kind == Token::Kind::kName) {
        last_name = token.text;
      }
    }
  }

 private:
  bool Skip(std::initializer_list<std::string_view> words) {
    size_t at = next_;
    for (const std::string_view word : words) {
      if (at >= tokens_.size() || !tokens_[at++].Is(word)) return false;
    }
    next_ = at;
    return true;
  }

  std::string Take() { return next_ < tokens_.size() ? tokens_[next_++].text : ""; }

  std::vector<std::string> TakeNames() {
    std::vector<std::string> names;
    while (Skip({names.empty() ? "(" : ","})) names.push_back(Take());
    Skip({")"});
    return names;
  }

  bool TakeAction() {
    if (Skip({"restrict"}) || Skip({"no", "action"})) return false;
    Skip({"set"});
    Take();
    return true;
  }

  ForeignKey ReadForeignKey(const std::string& database) {
    ForeignKey key;
    key.columns = TakeNames();
    Skip({"references"});
    key.parent = {database, Take()};
    if (Skip({"."})) key.parent.database = std::exchange(key.parent.table, Take());
    key.parent_columns = TakeNames();
    key.acts_on_delete = Skip({"on", "delete"}) && TakeAction();
    key.acts_on_update = Skip({"on", "update"}) && TakeAction();
    return key;
  }

  const std::vector<Token> tokens_;
  size_t next_ = 0;
};

}  // namespace

bool Column::IgnoresCase() const {
  return kind == Kind::kText && collation.ends_with("_ci");
}

Column ColumnOfType(std::string name, std::string type) {
  Column column{std::move(name), std::move(type)};
  const std::vector<Token> tokens = Tokenize(column.type);
  if (tokens.empty()) return column;
  std::vector<int> numbers;
  for (const Token& token : tokens) {
    if (token.kind == Token::Kind::kString) {
      column.labels.push_back(token.text);
    } else if (int number = 0; absl::SimpleAtoi(token.text, &number)) {
      numbers.push_back(std::clamp(number, 0, 255));
    }
    column.is_unsigned = column.is_unsigned || token.Is("unsigned");
  }
  numbers.resize(2);
  for (const NamedType& named : kNamedTypes) {
    if (!tokens[0].Is(named.name)) continue;
    column.kind = named.kind;
    column.size = named.kind == Kind::kInteger ? named.size : numbers[0];
  }
  const bool has_seconds =
      column.kind == Kind::kDateTime || column.kind == Kind::kTimestamp || column.kind == Kind::kTime;
  column.scale = has_seconds ? std::min(numbers[0], 6) : numbers[1];
  column.is_flag = (tokens[0].Is("tinyint") || tokens[0].Is("bit")) && numbers[0] == 1;
  column.is_padded = tokens[0].Is("char") || tokens[0].Is("binary");
  return column;
}

std::string TableName::Quoted() const {
  return QuoteName(database) + "." + QuoteName(table);
}

std::optional<size_t> Table::Find(std::string_view column) const {
  const std::string wanted = Lower(column);
  for (size_t i = 0; i < columns.size(); ++i) {
    if (Lower(columns[i].name) == wanted) return i;
  }
  return std::nullopt;
}

std::vector<size_t> Table::KeyColumns() const {
  std::vector<size_t> first;
  for (const TableIndex& index : indexes) {
    std::vector<size_t> key;
    for (const std::string& part : index.columns) {
      if (const std::optional<size_t> found = Find(part); found && !columns[*found].nullable) key.push_back(*found);
    }
    if (!index.unique || key.size() != index.columns.size()) continue;
    if (index.name == "PRIMARY") return key;
    if (first.empty()) first = std::move(key);
  }
  return first;
}

void ReadDefinition(std::string_view create_table, Table* table) {
  DefinitionReader(create_table).Read(table);
}

}  // namespace terrane::relational
