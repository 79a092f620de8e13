#include "tools/cutover/mysql/planner.h"

#include <algorithm>

#include "common/base/status.h"
#include "common/base/suggest.h"
#include "common/base/units.h"
#include "tools/cutover/mysql/catalog.h"
#include "tools/cutover/mysql/gate.h"
#include "tools/cutover/mysql/time_zone.h"
#include "tools/relational/sql_text.h"

namespace terrane::cutover {
namespace {

using relational::QuoteName;

constexpr int64_t kSampledRows = 100'000, kSampledEmbeddedRows = 1'000'000;
// Low on purpose: Terrane's rate on two slow cores.
constexpr double kEstimatedRowsPerSecond = 11'500;

absl::StatusOr<relational::TableRule> DefaultRule(Connection& mysql, const relational::Table& table,
                                                  std::vector<Finding>* findings) {
  relational::TableRule rule{table.name.table};
  for (const relational::Column& column : table.columns) {
    relational::FieldRule field{column.name, column.name};
    if (column.kind == relational::Kind::kUnknown) {
      field.name.clear();
      findings->push_back(
          {Finding::Level::kBeforeSwitch,
           StrCat("the column ", rule.table, ".", column.name, " is left out: Terrane has no type for ", column.type)});
    }
    std::replace(field.name.begin(), field.name.end(), '.', '_');
    if (field.name.starts_with('$')) field.name[0] = '_';
    if (column.is_flag && column.kind == relational::Kind::kInteger) {
      TERRANE_ASSIGN_OR_RETURN(
          const std::string other,
          mysql.QueryCell(StrCat("SELECT f FROM (SELECT ", QuoteName(column.name), " f FROM ", table.name.Quoted(),
                                 " LIMIT ", kSampledRows, ") sample WHERE f NOT IN (0, 1) LIMIT 1")));
      if (!other.empty()) field.type = "int";
    }
    if (field.name != column.name || !field.type.empty()) rule.fields.push_back(std::move(field));
  }
  return rule;
}

void DescribeRule(const relational::TableShape& shape, relational::TableRule* rule) {
  rule->columns = shape.table.columns;
  rule->key.clear();
  for (const size_t column : shape.key) rule->key.push_back(shape.table.columns[column].name);
}

absl::Status NoteLargestArray(Connection& mysql, const relational::Shape& shape, const relational::Embedding& embedding,
                              std::vector<Finding>* findings) {
  std::vector<std::string> names;
  names.reserve(embedding.by.size());
  for (const size_t column : embedding.by) names.push_back(QuoteName(embedding.rows.table.columns[column].name));
  const std::string by = relational::Joined(names, ", ");
  TERRANE_ASSIGN_OR_RETURN(
      const std::string most,
      mysql.QueryCell(StrCat("SELECT COUNT(*) FROM (SELECT ", by, " FROM ", embedding.rows.table.name.Quoted(),
                             " LIMIT ", kSampledEmbeddedRows, ") sample GROUP BY ", by, " ORDER BY 1 DESC LIMIT 1")));
  findings->push_back(
      {Finding::Level::kNote,
       StrCat(shape.collection, ": ", embedding.field, " has up to ", NumberOf(most), " rows in one document",
              embedding.rows.table.estimated_rows > kSampledEmbeddedRows ? ", among the first million" : "")});
  const relational::Table& table = embedding.rows.table;
  const auto leads = [&](const relational::TableIndex& index) {
    return table.Find(index.columns[0]) == embedding.by[0];
  };
  if (std::none_of(table.indexes.begin(), table.indexes.end(), leads)) {
    findings->push_back({Finding::Level::kBeforeRun, StrCat("each round would read all of ", table.name.table),
                         StrCat("ALTER TABLE ", table.name.Quoted(), " ADD INDEX (", by, ");")});
  }
  return absl::OkStatus();
}

void NoteTables(const relational::Model& model, std::vector<Finding>* findings) {
  int64_t rows = 0;
  std::vector<std::string> without_case;
  std::set<relational::TableName> mapped;
  for (const relational::TableShape* shape : model.MappedTables()) {
    rows += shape->table.estimated_rows;
    mapped.insert(shape->table.name);
    for (const relational::Column& column : shape->table.columns) {
      const bool is_caseless_enum = column.kind == relational::Kind::kEnum && column.collation.ends_with("_ci");
      if (column.IgnoresCase() || is_caseless_enum)
        without_case.push_back(StrCat(shape->table.name.table, ".", column.name));
    }
  }
  const auto note = [&](std::string text) { findings->push_back({Finding::Level::kNote, std::move(text)}); };
  note(StrCat("about ", FormatCount(rows), " rows; the first copy takes ",
              FormatMillis(1000 * static_cast<double>(rows) / kEstimatedRowsPerSecond), " at ",
              FormatCount(kEstimatedRowsPerSecond), " rows a second"));
  if (!without_case.empty())
    note("MySQL ignores letter case in these columns, but Terrane does not: " + relational::Joined(without_case, ", "));
  for (size_t collection = 0; collection < model.shapes.size(); ++collection) {
    for (std::string& rule : model.LostRules(collection)) note(std::move(rule));
  }
  for (const relational::Cascade& cascade : model.cascades) {
    const std::string& collection = model.shapes[cascade.collection].collection;
    if (!cascade.obstacle.empty())
      note(StrCat("each cascade from ", cascade.parent.table, " makes the tool read all rows of ", collection, ": ",
                  cascade.obstacle));
    if (!mapped.contains(cascade.parent))
      note(StrCat("cascades from ", cascade.parent.table, " can change the rows of ", collection,
                  " after the switch too. Map that table as well"));
  }
}

}  // namespace

absl::StatusOr<relational::Mapping> DefaultMapping(Connection& mysql, const relational::Address& source,
                                                   const std::string& database, const std::string& table,
                                                   std::vector<Finding>* findings) {
  relational::Mapping mapping{.source = source, .name = source.database, .database = database};
  TERRANE_ASSIGN_OR_RETURN(const ServerZone zone, FindServerZone(mysql));
  mapping.time_zone = zone.name;
  if (!zone.note.empty()) findings->push_back({Finding::Level::kNote, zone.note});
  TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> names, ListTables(mysql, source.database));
  if (!table.empty() && std::find(names.begin(), names.end(), table) == names.end())
    return NotFound("MySQL has no table ", source.database, ".", table, DidYouMean(table, names));
  if (names.empty()) return NotFound("the database ", source.database, " has no table that this user may read");
  for (const std::string& name : names) {
    if (!table.empty() && name != table) continue;
    TERRANE_ASSIGN_OR_RETURN(const relational::Table loaded, LoadTable(mysql, {source.database, name}));
    relational::Mapping alone{.source = source, .collections = {{StrCat(database, ".", name)}}};
    TERRANE_ASSIGN_OR_RETURN(alone.collections[0].rows, DefaultRule(mysql, loaded, findings));
    if (const absl::Status bound = BindMapping(alone, {{loaded.name, loaded}}).status(); bound.ok()) {
      mapping.collections.push_back(std::move(alone.collections[0]));
    } else {
      findings->push_back({Finding::Level::kBeforeSwitch, StrCat("left out: ", MessageOf(bound))});
    }
  }
  if (mapping.collections.empty()) return FailedPrecondition("no table can be copied; ", findings->back().text);
  return mapping;
}

absl::StatusOr<std::vector<Finding>> CheckMapping(Connection& mysql, relational::Mapping* mapping) {
  TERRANE_ASSIGN_OR_RETURN(const relational::Model model, LoadModel(mysql, *mapping, /*cascades=*/true));
  TERRANE_ASSIGN_OR_RETURN(std::vector<Finding> findings, CheckLog(mysql, model));
  TERRANE_ASSIGN_OR_RETURN(const std::vector<Finding> rights, CheckRights(mysql, model, mapping->source.database));
  findings.insert(findings.end(), rights.begin(), rights.end());
  Marker marker(mysql, *mapping);
  const absl::Status triggers = Gate(mysql, marker, model).OwnTriggers().status();
  if (!absl::IsPermissionDenied(triggers)) TERRANE_RETURN_IF_ERROR(triggers);
  if (!triggers.ok()) findings.push_back({Finding::Level::kBeforeSwitch, std::string(MessageOf(triggers))});
  for (size_t i = 0; i < model.shapes.size(); ++i) {
    const relational::Shape& shape = model.shapes[i];
    DescribeRule(shape.root, &mapping->collections[i].rows);
    for (size_t e = 0; e < shape.embedded.size(); ++e) {
      DescribeRule(shape.embedded[e].rows, &mapping->collections[i].embed[e].rows);
      TERRANE_RETURN_IF_ERROR(NoteLargestArray(mysql, shape, shape.embedded[e], &findings));
    }
  }
  NoteTables(model, &findings);
  return findings;
}

}  // namespace terrane::cutover
