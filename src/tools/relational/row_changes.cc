#include "tools/relational/row_changes.h"

#include <algorithm>
#include <map>

#include "common/base/status.h"
#include "document/key_encoding.h"
#include "tools/relational/json_values.h"
#include "tools/relational/sql_text.h"

namespace terrane::relational {
namespace {

using document::Type;
using document::Value;
using document::ValueView;

// The cells that a document asks for, by the position of their column. It says nothing about the other columns.
using WantedCells = std::map<size_t, Cell>;

// Whether both cells give the same field.
bool GiveSameField(const Member& member, const Cell& a, const Cell& b) {
  if (a == b) return true;
  const auto left = a ? ValueOfCell(member, *a) : std::optional<Value>();
  const auto right = b ? ValueOfCell(member, *b) : std::optional<Value>();
  if (!left.ok() || !right.ok() || left->has_value() != right->has_value()) return false;
  return !*left || EqualAsJson(**left, **right);
}

absl::StatusOr<Cell> CellOfField(const Member& member, const std::optional<ValueView>& value) {
  if (value && (value->type() != Type::kNull || member.form == Form::kJson)) {
    TERRANE_ASSIGN_OR_RETURN(std::string cell, CellOfValue(member, *value));
    return Cell(std::move(cell));
  }
  if (member.column.nullable) return Cell();
  if (member.form == Form::kDate) return Cell("0000-00-00");
  return InvalidArgument("the column is NOT NULL, but the field ", member.field, " has no value");
}

// `others` are the fields that belong to no column of this table.
absl::StatusOr<WantedCells> CellsOfFields(const TableShape& shape, std::string_view fields,
                                          const std::vector<std::string>& others) {
  const std::string& table = shape.table.name.table;
  for (const document::Field& field : document::Fields(fields)) {
    const auto is_its = [&](const Member& member) { return !member.field.empty() && member.field == field.name; };
    if (std::none_of(shape.members.begin(), shape.members.end(), is_its) &&
        std::find(others.begin(), others.end(), field.name) == others.end())
      return InvalidArgument(table, ".", field.name.substr(0, 64), ": the mapping has no column for this field");
  }
  WantedCells cells;
  for (size_t i = 0; i < shape.members.size(); ++i) {
    const Member& member = shape.members[i];
    if (member.field.empty() || member.column.generated) continue;
    absl::StatusOr<Cell> cell = CellOfField(member, document::FindDirect(fields, member.field));
    if (!cell.ok()) return Annotate(cell.status(), StrCat(table, ".", member.column.name));
    cells[i] = *std::move(cell);
  }
  return cells;
}

std::string WhereRowIs(const TableShape& shape, const Row& row) {
  std::vector<std::string> parts;
  for (const size_t column : shape.key) {
    const Member& member = shape.members[column];
    parts.push_back(StrCat(QuoteName(member.column.name), " = ", ComparedLiteral(member, row[column].value_or(""))));
  }
  return " WHERE " + Joined(parts, " AND ");
}

std::string InsertOf(const TableShape& shape, const WantedCells& cells) {
  std::vector<std::string> names, values;
  for (const auto& [column, cell] : cells) {
    if (shape.members[column].column.generated) continue;
    names.push_back(QuoteName(shape.members[column].column.name));
    values.push_back(StoredLiteral(shape.members[column], cell));
  }
  return StrCat("INSERT INTO ", shape.table.name.Quoted(), " (", Joined(names, ", "), ") VALUES (",
                Joined(values, ", "), ")");
}

void DeleteRow(const TableShape& shape, const Row& row, RowChanges* changes) {
  changes->deletes.push_back(StrCat("DELETE FROM ", shape.table.name.Quoted(), WhereRowIs(shape, row)));
  changes->statements.push_back(changes->deletes.back());
}

void InsertRow(const TableShape& shape, const WantedCells& cells, RowChanges* changes) {
  changes->inserts.push_back(InsertOf(shape, cells));
  changes->statements.push_back(changes->inserts.back());
}

void UpdateRow(const TableShape& shape, const Row& row, const WantedCells& wanted, RowChanges* changes) {
  WantedCells all;
  std::vector<std::string> assignments, kept;
  for (size_t i = 0; i < row.size(); ++i) {
    const Member& member = shape.members[i];
    const std::string name = QuoteName(member.column.name);
    const auto found = wanted.find(i);
    const bool differs = found != wanted.end() && !GiveSameField(member, row[i], found->second);
    all[i] = differs ? found->second : row[i];
    if (differs) {
      assignments.push_back(StrCat(name, " = ", StoredLiteral(member, found->second)));
    } else if (found != wanted.end() &&
               (member.column.kind == Kind::kTimestamp || member.column.kind == Kind::kDateTime)) {
      kept.push_back(StrCat(name, " = ", name));  // or ON UPDATE CURRENT_TIMESTAMP would change it
    }
  }
  changes->deletes.push_back(StrCat("DELETE FROM ", shape.table.name.Quoted(), WhereRowIs(shape, row)));
  changes->inserts.push_back(InsertOf(shape, all));
  if (assignments.empty()) return;
  assignments.insert(assignments.end(), kept.begin(), kept.end());
  changes->statements.push_back(
      StrCat("UPDATE ", shape.table.name.Quoted(), " SET ", Joined(assignments, ", "), WhereRowIs(shape, row)));
}

// Tells an embedded row from the others of its parent.
template <typename Cells>
std::string NameAmongSiblings(const Embedding& embedding, const Cells& cells) {
  std::string name;
  for (const size_t column : embedding.rows.key) {
    const Member& member = embedding.rows.members[column];
    if (member.field.empty() || member.column.generated) continue;
    const auto value = ValueOfCell(member, cells.at(column).value_or(""));
    document::AppendKey(value.ok() && *value ? **value : Value::Null(), &name);
  }
  return name;
}

absl::StatusOr<std::vector<WantedCells>> CellsOfElements(const Embedding& embedding, std::string_view document) {
  std::vector<WantedCells> wanted;
  const std::optional<ValueView> value = document::FindDirect(document, embedding.field);
  if (!value || value->type() == Type::kNull) return wanted;
  absl::Status wrong = InvalidArgument(embedding.rows.table.name.table, ": expected ",
                                       embedding.one ? "a document" : "an array of documents", " in ", embedding.field);
  std::vector<ValueView> elements;
  if (embedding.one) {
    elements.push_back(*value);
  } else if (value->type() == Type::kArray) {
    for (const document::Field& element : document::Fields(value->AsDocument())) elements.push_back(element.value);
  } else {
    return wrong;
  }
  for (const ValueView element : elements) {
    if (element.type() != Type::kDocument) return wrong;
    TERRANE_ASSIGN_OR_RETURN(wanted.emplace_back(), CellsOfFields(embedding.rows, element.AsDocument(), {}));
  }
  return wanted;
}

// If the mapping drops the key of the embedded rows, all have the same name. Then equal rows stay, and the others are
// deleted and inserted, so that no row takes over the dropped columns of another one.
absl::Status ChangeEmbedded(const Embedding& embedding, const Key& parent, const std::vector<Row>& rows,
                            std::string_view document, RowChanges* changes) {
  TERRANE_ASSIGN_OR_RETURN(std::vector<WantedCells> wanted, CellsOfElements(embedding, document));
  const TableShape& shape = embedding.rows;
  const bool is_named =
      embedding.one || std::all_of(shape.key.begin(), shape.key.end(), [&](size_t column) {
        return !shape.members[column].field.empty() || std::count(embedding.by.begin(), embedding.by.end(), column) > 0;
      });
  std::multimap<std::string, const Row*> left;
  for (const Row& row : rows) left.emplace(NameAmongSiblings(embedding, row), &row);
  std::vector<const Row*> partners;
  for (const WantedCells& cells : wanted) {
    const auto [begin, end] = left.equal_range(NameAmongSiblings(embedding, cells));
    const auto found = std::find_if(begin, end, [&](const auto& candidate) {
      return is_named || std::all_of(cells.begin(), cells.end(), [&](const auto& cell) {
               return GiveSameField(shape.members[cell.first], (*candidate.second)[cell.first], cell.second);
             });
    });
    partners.push_back(found == end ? nullptr : found->second);
    if (found != end) left.erase(found);
  }
  for (const auto& [name, row] : left) DeleteRow(shape, *row, changes);
  for (size_t i = 0; i < wanted.size(); ++i) {
    if (partners[i] != nullptr) {
      UpdateRow(shape, *partners[i], wanted[i], changes);
      continue;
    }
    for (size_t part = 0; part < parent.size(); ++part) wanted[i][embedding.by[part]] = parent[part];
    InsertRow(shape, wanted[i], changes);
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<RowChanges> ChangesOfRows(const Shape& shape, const RowSet* rows,
                                         const std::optional<std::string_view>& document) {
  RowChanges changes;
  if (!document) {
    if (rows == nullptr) return changes;
    for (size_t i = 0; i < shape.embedded.size(); ++i) {
      for (const Row& row : rows->embedded[i]) DeleteRow(shape.embedded[i].rows, row, &changes);
    }
    DeleteRow(shape.root, rows->row, &changes);
    return changes;
  }
  TERRANE_ASSIGN_OR_RETURN(const Key key, shape.KeyOfId(document::FindDirect(*document, "_id").value_or(ValueView())));
  std::vector<std::string> others = {"_id"};
  for (const Embedding& embedding : shape.embedded) others.push_back(embedding.field);
  TERRANE_ASSIGN_OR_RETURN(WantedCells cells, CellsOfFields(shape.root, *document, others));
  for (size_t i = 0; i < key.size(); ++i) {
    const size_t column = shape.root.key[i];
    const Member& member = shape.root.members[column];
    if (cells.contains(column) && !GiveSameField(member, cells[column], key[i]))
      return InvalidArgument(shape.root.table.name.table, ".", member.column.name, ": the field differs from ",
                             shape.IdPath(i));
    cells[column] = key[i];
  }
  if (rows == nullptr) {
    InsertRow(shape.root, cells, &changes);
  } else {
    UpdateRow(shape.root, rows->row, cells, &changes);
  }
  const std::vector<Row> none;
  for (size_t i = 0; i < shape.embedded.size(); ++i)
    TERRANE_RETURN_IF_ERROR(
        ChangeEmbedded(shape.embedded[i], key, rows != nullptr ? rows->embedded[i] : none, *document, &changes));
  return changes;
}

}  // namespace terrane::relational
