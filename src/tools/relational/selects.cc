#include "tools/relational/selects.h"

#include <algorithm>

#include "common/base/strings.h"
#include "tools/relational/sql_text.h"

namespace terrane::relational {
namespace {

std::string Qualified(std::string_view alias, const Member& member) {
  return StrCat(alias, ".", QuoteName(member.column.name));
}

// The servers do not use an index for (a, b) > (1, 2), so this writes a > 1 OR (a = 1 AND b > 2).
std::string IsAfter(const Shape& shape, const Key& key) {
  std::vector<std::string> ways;
  std::string equal;
  for (size_t i = 0; i < key.size(); ++i) {
    const std::string name = Qualified("p", shape.id[i]), value = ComparedLiteral(shape.id[i], key[i]);
    ways.push_back(StrCat("(", equal, name, " > ", value, ")"));
    StrAppend(&equal, name, " = ", value, " AND ");
  }
  return StrCat("(", Joined(ways, " OR "), ")");
}

std::string CellList(const TableShape& shape, std::string_view alias, bool dropped) {
  std::vector<std::string> cells;
  for (size_t i = 0; i < shape.members.size(); ++i) {
    const bool needed =
        dropped || !shape.members[i].field.empty() || std::count(shape.key.begin(), shape.key.end(), i) > 0;
    cells.push_back(needed ? SelectExpression(shape.members[i], alias) : "NULL");
  }
  return Joined(cells, ", ");
}

std::string KeyList(const Shape& shape) {
  std::vector<std::string> cells;
  cells.reserve(shape.id.size());
  for (const Member& member : shape.id) cells.push_back(SelectExpression(member, "p"));
  return Joined(cells, ", ");
}

std::string FromWhere(const Shape& shape, const Embedding* embedding, std::string_view condition) {
  std::string sql = StrCat(" FROM ", shape.root.table.name.Quoted(), " p");
  for (size_t i = 0; embedding != nullptr && i < shape.id.size(); ++i) {
    StrAppend(&sql, i == 0 ? StrCat(" JOIN ", embedding->rows.table.name.Quoted(), " c ON ") : " AND ",
              Qualified("c", embedding->rows.members[embedding->by[i]]), " = ", Qualified("p", shape.id[i]));
  }
  return StrCat(sql, " WHERE ", condition);
}

}  // namespace

std::string HasOneOf(const std::vector<Member>& members, std::string_view alias, const std::vector<Key>& keys) {
  if (keys.empty()) return "FALSE";
  std::vector<std::string> choices;
  for (const Key& key : keys) {
    std::vector<std::string> parts;
    parts.reserve(members.size());
    for (size_t i = 0; i < members.size(); ++i)
      parts.push_back(
          StrCat(members.size() == 1 ? "" : Qualified(alias, members[i]) + " = ", ComparedLiteral(members[i], key[i])));
    choices.push_back(Joined(parts, " AND "));
  }
  if (members.size() == 1) return StrCat(Qualified(alias, members[0]), " IN (", Joined(choices, ", "), ")");
  return StrCat("(", Joined(choices, " OR "), ")");
}

std::string NextByKey(const Shape& shape, const std::optional<Key>& after, size_t limit) {
  std::vector<std::string> names;
  names.reserve(shape.id.size());
  for (const Member& member : shape.id) names.push_back(Qualified("p", member));
  return StrCat(after ? IsAfter(shape, *after) : "TRUE", " ORDER BY ", Joined(names, ", "), " LIMIT ", limit);
}

std::string SelectParents(const Shape& shape, bool dropped, std::string_view condition) {
  return StrCat("SELECT ", CellList(shape.root, "p", dropped), FromWhere(shape, nullptr, condition));
}

std::string SelectEmbedded(const Shape& shape, const Embedding& embedding, bool dropped, std::string_view condition) {
  return StrCat("SELECT ", CellList(embedding.rows, "c", dropped), ", ", KeyList(shape),
                FromWhere(shape, &embedding, condition));
}

std::string SelectKeys(const Shape& shape, const Embedding* embedding, std::string_view condition) {
  return StrCat("SELECT ", KeyList(shape), FromWhere(shape, embedding, condition));
}

}  // namespace terrane::relational
