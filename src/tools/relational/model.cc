#include "tools/relational/model.h"

#include <algorithm>

#include "common/base/status.h"
#include "tools/relational/sql_text.h"

namespace terrane::relational {
namespace {

std::vector<size_t> PositionsOf(const Table& table, const std::vector<std::string>& names) {
  std::vector<size_t> positions;
  for (const std::string& name : names) {
    if (const std::optional<size_t> found = table.Find(name)) positions.push_back(*found);
  }
  return positions;
}

const TableShape& RowsOf(const Shape& shape, std::optional<size_t> embedding) {
  return embedding ? shape.embedded[*embedding].rows : shape.root;
}

struct Place {
  std::string path;  // empty: documents do not have the column
  Member member;
};

Place PlaceOf(const Shape& shape, std::optional<size_t> embedding, size_t column) {
  const Member& member = RowsOf(shape, embedding).members[column];
  const std::vector<size_t>& key = embedding ? shape.embedded[*embedding].by : shape.root.key;
  const size_t part = std::find(key.begin(), key.end(), column) - key.begin();
  if (part < key.size() && (member.field.empty() || member.form == Form::kDate)) {
    Place place{shape.IdPath(part), member};
    place.member.form = shape.id[part].form;
    return place;
  }
  if (member.field.empty()) return {};
  return {embedding ? StrCat(shape.embedded[*embedding].field, ".", member.field) : member.field, member};
}

std::string ObstacleOf(const Place& place, const std::string& column) {
  const Member& member = place.member;
  if (place.path.empty()) return StrCat("the mapping drops ", column);
  if (member.form == Form::kDate || member.form == Form::kDouble || member.form == Form::kJson ||
      member.form == Form::kStrings || member.column.kind == Kind::kInet || member.utf8_bytes)
    return StrCat("documents cannot be found by ", column);
  if (!member.column.IgnoresCase() || member.same_spelling) return "";
  return StrCat(column,
                " ignores letter case. If it always has its parent's spelling, give it \"same_spelling\": true");
}

class CascadeFinder {
 public:
  explicit CascadeFinder(Model* model) : model_(*model) {}

  void AddFor(size_t collection, std::optional<size_t> embedding) {
    const Shape& shape = model_.shapes[collection];
    const Table& child = RowsOf(shape, embedding).table;
    for (const ForeignKey& key : child.foreign_keys) {
      std::optional<Cascade> cascade = From(key, collection);
      if (!cascade) continue;
      const std::vector<size_t> columns = PositionsOf(child, key.columns);
      // The parent's own change already names the document.
      if (embedding && key.parent == shape.root.table.name && columns == shape.embedded[*embedding].by &&
          cascade->parent_columns == shape.root.key)
        continue;
      cascade->embedding = embedding;
      for (const size_t column : columns) {
        const Place place = PlaceOf(shape, embedding, column);
        if (cascade->obstacle.empty())
          cascade->obstacle = ObstacleOf(place, StrCat(child.name.table, ".", child.columns[column].name));
        cascade->members.push_back(place.member);
        cascade->paths.push_back(place.path);
      }
      const Table& parent = model_.tables.at(key.parent);
      const auto acts = [](const ForeignKey& above) { return above.Acts(); };
      if (std::any_of(parent.foreign_keys.begin(), parent.foreign_keys.end(), acts)) {
        for (size_t i = 0; i < model_.shapes.size(); ++i) {
          const TableShape& root = model_.shapes[i].root;
          if (root.table.name == key.parent && root.key == cascade->parent_columns) cascade->via = i;
        }
        std::set<TableName> seen = {parent.name};
        if (!cascade->via) AddAncestors(parent, collection, &seen);
      }
      model_.cascades.push_back(*std::move(cascade));
    }
  }

 private:
  std::optional<Cascade> From(const ForeignKey& key, size_t collection) const {
    const auto parent = model_.tables.find(key.parent);
    if (!key.Acts() || parent == model_.tables.end()) return std::nullopt;
    Cascade cascade{key.parent, PositionsOf(parent->second, key.parent_columns), key.acts_on_delete, key.acts_on_update,
                    collection};
    if (cascade.parent_columns.size() != key.columns.size()) return std::nullopt;
    return cascade;
  }

  // Nothing tells which rows of `table` a cascade has changed.
  void AddAncestors(const Table& table, size_t collection, std::set<TableName>* seen) {
    for (const ForeignKey& key : table.foreign_keys) {
      std::optional<Cascade> cascade = From(key, collection);
      if (!cascade) continue;
      cascade->obstacle =
          StrCat("the cascade goes through ", table.name.table, ", whose referenced columns are no _id");
      model_.cascades.push_back(*std::move(cascade));
      if (seen->insert(key.parent).second) AddAncestors(model_.tables.at(key.parent), collection, seen);
    }
  }

  Model& model_;
};

std::optional<WantedIndex> IndexFor(const Shape& shape, std::optional<size_t> embedding, const TableIndex& index) {
  const TableShape& rows = RowsOf(shape, embedding);
  const std::vector<size_t> columns = PositionsOf(rows.table, index.columns);
  if (!index.plain || columns.empty()) return std::nullopt;
  WantedIndex wanted{.unique = index.unique && !embedding && columns != rows.key};
  for (const size_t column : columns) {
    const Member& member = rows.members[column];
    const Place place = PlaceOf(shape, embedding, column);
    if (place.path.empty() || member.form == Form::kJson || member.form == Form::kStrings) return std::nullopt;
    wanted.paths.push_back(place.path);
    // Dates lose their microseconds, so two rows could give the same value.
    if (member.form == Form::kDate && member.column.kind != Kind::kDate) wanted.unique = false;
    if (member.column.nullable || member.form == Form::kDate) wanted.existing.push_back(place.path);
  }
  if (!wanted.unique) wanted.existing.clear();
  if (wanted.paths[0] == "_id" || (embedding && wanted.paths[0].starts_with("_id."))) return std::nullopt;
  // The key of embedded rows is rarely searched for, and its index would be the largest.
  if (embedding && columns == rows.key) return std::nullopt;
  return wanted;
}

// A second index, because queries without a collation cannot use it. It must not refuse what MySQL accepts, so accents count,
// and no other text of the key may tell cases apart.
std::optional<WantedIndex> CaselessIndexFor(const Shape& shape, std::optional<size_t> embedding,
                                            const TableIndex& index) {
  std::optional<WantedIndex> wanted = IndexFor(shape, embedding, index);
  if (!wanted || !wanted->unique) return std::nullopt;
  const Table& table = shape.root.table;
  for (const size_t column : PositionsOf(table, index.columns)) {
    if (table.columns[column].IgnoresCase()) {
      wanted->ignores_case = true;
    } else if (!table.columns[column].collation.empty() && !table.columns[column].collation.ends_with("_ci")) {
      return std::nullopt;
    }
  }
  return wanted->ignores_case ? wanted : std::nullopt;
}

// Empty: Terrane refuses the same duplicates.
std::string_view WhyNotUnique(const Shape& shape, std::optional<size_t> embedding, const TableIndex& index) {
  const TableShape& rows = RowsOf(shape, embedding);
  const std::vector<size_t> columns = PositionsOf(rows.table, index.columns);
  if (embedding) return "is not enforced by Terrane, because its rows are embedded";
  if (!index.plain) return "is not enforced by Terrane, because it has an expression, a prefix or a hash";
  const bool has_id =
      std::ranges::all_of(rows.key, [&](size_t column) { return std::ranges::count(columns, column) > 0; });
  const std::optional<WantedIndex> wanted = IndexFor(shape, embedding, index);
  if (!has_id && !(wanted && wanted->unique))
    return "is not enforced by Terrane, because documents lack its exact values";
  const auto ignores_case = [&](size_t column) { return rows.table.columns[column].IgnoresCase(); };
  return std::ranges::any_of(columns, ignores_case) && !CaselessIndexFor(shape, embedding, index)
             ? "is weaker in Terrane, which accepts values that differ only in case"
             : "";
}

}  // namespace

absl::StatusOr<Model> Model::Make(const Mapping& mapping, Tables tables) {
  Model model{std::move(tables)};
  TERRANE_ASSIGN_OR_RETURN(model.shapes, BindMapping(mapping, model.tables));
  CascadeFinder finder(&model);
  for (size_t i = 0; i < model.shapes.size(); ++i) {
    finder.AddFor(i, std::nullopt);
    for (size_t e = 0; e < model.shapes[i].embedded.size(); ++e) finder.AddFor(i, e);
  }
  return model;
}

std::vector<const TableShape*> Model::MappedTables() const {
  std::vector<const TableShape*> mapped;
  for (const Shape& shape : shapes) {
    mapped.push_back(&shape.root);
    for (const Embedding& embedding : shape.embedded) mapped.push_back(&embedding.rows);
  }
  return mapped;
}

std::set<size_t> Model::WithFollowers(size_t collection) const {
  std::set<size_t> found = {collection};
  for (size_t before = 0; before != found.size();) {
    before = found.size();
    for (const Cascade& cascade : cascades) {
      if (cascade.via && found.contains(*cascade.via)) found.insert(cascade.collection);
    }
  }
  return found;
}

std::set<size_t> Model::AffectedBy(const TableName& table) const {
  std::set<size_t> found;
  for (size_t i = 0; i < shapes.size(); ++i) {
    const auto is_it = [&](const Embedding& embedding) { return embedding.rows.table.name == table; };
    if (shapes[i].root.table.name == table || std::any_of(shapes[i].embedded.begin(), shapes[i].embedded.end(), is_it))
      found.merge(WithFollowers(i));
  }
  for (const Cascade& cascade : cascades) {
    if (cascade.parent == table) found.merge(WithFollowers(cascade.collection));
  }
  return found;
}

std::vector<WantedIndex> Model::CascadeIndexes(size_t collection) const {
  std::vector<WantedIndex> indexes;
  for (const Cascade& cascade : cascades) {
    if (cascade.collection != collection || !cascade.obstacle.empty() || cascade.paths[0] == "_id") continue;
    indexes.push_back({cascade.paths});
    // An index cannot be made unique later.
    for (const WantedIndex& later : TableIndexes(collection)) {
      if (later.paths == cascade.paths && later.unique && later.existing.empty() && !later.ignores_case)
        indexes.back() = later;
    }
  }
  return indexes;
}

std::vector<WantedIndex> Model::TableIndexes(size_t collection) const {
  const Shape& shape = shapes[collection];
  std::vector<WantedIndex> indexes;
  for (size_t i = 0; i <= shape.embedded.size(); ++i) {
    const std::optional<size_t> embedding = i == 0 ? std::nullopt : std::optional(i - 1);
    for (const TableIndex& index : RowsOf(shape, embedding).table.indexes) {
      if (std::optional<WantedIndex> wanted = IndexFor(shape, embedding, index)) indexes.push_back(*std::move(wanted));
      if (std::optional<WantedIndex> second = CaselessIndexFor(shape, embedding, index))
        indexes.push_back(*std::move(second));
    }
  }
  return indexes;
}

std::string Model::Description() const {
  std::string text;
  for (const Shape& shape : shapes) StrAppend(&text, shape.Fingerprint(), "\n");
  for (const auto& [name, table] : tables) {
    StrAppend(&text, name.Quoted());
    for (const Column& column : table.columns) StrAppend(&text, QuoteName(column.name), column.type, column.collation);
    for (const ForeignKey& key : table.foreign_keys) {
      StrAppend(&text, Joined(key.columns, ","), key.parent.Quoted(), Joined(key.parent_columns, ","),
                key.acts_on_delete ? "d" : "", key.acts_on_update ? "u" : "");
    }
  }
  return text;
}

std::vector<std::string> Model::LostRules(size_t collection) const {
  const Shape& shape = shapes[collection];
  std::vector<std::string> lost;
  for (size_t i = 0; i <= shape.embedded.size(); ++i) {
    const std::optional<size_t> embedding = i == 0 ? std::nullopt : std::optional(i - 1);
    const TableShape& rows = RowsOf(shape, embedding);
    for (const TableIndex& index : rows.table.indexes) {
      const std::string_view why = index.unique ? WhyNotUnique(shape, embedding, index) : "";
      if (!why.empty()) lost.push_back(StrCat("the unique key ", index.name, " of ", rows.table.name.table, " ", why));
    }
    for (const Member& member : rows.members) {
      if (!member.column.generated || member.field.empty()) continue;
      lost.push_back(
          StrCat(rows.table.name.table, ".", member.column.name,
                 " is generated. Terrane does not compute it: let the application set it, or drop it in the mapping"));
    }
  }
  return lost;
}

}  // namespace terrane::relational
