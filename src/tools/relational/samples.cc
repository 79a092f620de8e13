#include "tools/relational/samples.h"

#include <algorithm>
#include <map>

#include "common/base/status.h"
#include "tools/relational/json_values.h"

namespace terrane::relational {
namespace {

struct SampleRow {
  size_t number = 0;
  Row row;
};

absl::StatusOr<Cell> CellOfSample(const Member& member, document::ValueView value) {
  using document::Type;
  if (value.type() == Type::kNull) return Cell();
  if (value.type() == Type::kString) return Cell(value.AsString());
  if (value.type() == Type::kBinary) return Cell(value.AsBinary());
  if (value.type() == Type::kBool && member.form != Form::kJson) return Cell(value.AsBool() ? "1" : "0");
  TERRANE_ASSIGN_OR_RETURN(std::string text,
                           member.form == Form::kDecimal ? CellOfValue(member, value) : JsonOfValue(value));
  return Cell(std::move(text));
}

absl::StatusOr<Row> RowOfSample(const TableShape& shape, std::string_view columns) {
  Row row(shape.members.size());
  for (const document::Field& field : document::Fields(columns)) {
    const std::optional<size_t> column = shape.table.Find(field.name);
    if (!column) return InvalidArgument("table ", shape.table.name.table, " has no column ", field.name);
    TERRANE_ASSIGN_OR_RETURN(row[*column], CellOfSample(shape.members[*column], field.value));
  }
  for (const size_t column : shape.key) {
    if (!row[column]) return InvalidArgument("the key ", shape.members[column].column.name, " is missing");
  }
  return row;
}

}  // namespace

absl::StatusOr<std::vector<SampleDocument>> DocumentsOfSamples(const std::vector<Shape>& shapes,
                                                               const std::vector<std::string>& samples) {
  std::map<std::string, const TableShape*, std::less<>> tables;
  for (const Shape& shape : shapes) {
    tables[shape.root.table.name.table] = &shape.root;
    for (const Embedding& embedding : shape.embedded) tables[embedding.rows.table.name.table] = &embedding.rows;
  }
  std::map<const TableShape*, std::vector<SampleRow>> rows;
  for (size_t i = 0; i < samples.size(); ++i) {
    for (const document::Field& field : document::Fields(samples[i])) {
      const auto table = tables.find(field.name);
      if (table == tables.end() || field.value.type() != document::Type::kDocument)
        return InvalidArgument("row ", i + 1, ": expected a mapped table with its row, such as {\"",
                               tables.begin()->first, "\": {...}}");
      absl::StatusOr<Row> row = RowOfSample(*table->second, field.value.AsDocument());
      if (!row.ok()) return Annotate(row.status(), StrCat("row ", i + 1));
      rows[table->second].push_back({i + 1, *std::move(row)});
    }
  }
  std::vector<SampleDocument> documents;
  for (const Shape& shape : shapes) {
    std::vector<RowSet> sets;
    for (const SampleRow& sample : rows[&shape.root])
      sets.push_back({sample.row, std::vector<std::vector<Row>>(shape.embedded.size())});
    for (size_t i = 0; i < shape.embedded.size(); ++i) {
      for (const SampleRow& sample : rows[&shape.embedded[i].rows]) {
        Key key;
        for (const size_t column : shape.embedded[i].by) key.push_back(sample.row[column].value_or(""));
        const auto parent =
            std::find_if(sets.begin(), sets.end(), [&](const RowSet& set) { return shape.KeyOfRow(set.row) == key; });
        if (parent == sets.end())
          return InvalidArgument("row ", sample.number, ": no row of ", shape.root.table.name.table, " is its parent");
        parent->embedded[i].push_back(sample.row);
      }
    }
    int64_t zero_dates = 0;
    for (const RowSet& set : sets) documents.push_back({shape.collection, shape.Document(set, &zero_dates)});
  }
  return documents;
}

}  // namespace terrane::relational
