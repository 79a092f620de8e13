#include "tools/relational/mapping.h"

#include <xxhash.h>

#include <algorithm>
#include <set>

#include "common/base/status.h"
#include "common/base/suggest.h"
#include "document/expression/named_zones.h"
#include "document/extended_json.h"
#include "tools/relational/sql_text.h"

namespace terrane::relational {
namespace {

using document::Field;
using document::Type;
using document::ValueView;

// The name is the key of the marker row.
constexpr size_t kLongestCutoverName = 64;

absl::Status NoSuchSetting(std::string_view name, const std::vector<std::string>& known) {
  const std::string hint = DidYouMean(name, known);
  return InvalidArgument("no such setting", hint.empty() ? ". Settings: " + Joined(known, ", ") : hint);
}

// Adds the name of the field to an error.
template <typename Take>
absl::Status ForEachSetting(ValueView object, const Take& take) {
  if (object.type() != Type::kDocument) return InvalidArgument("expected an object");
  std::set<std::string_view> seen;
  for (const Field& field : document::Fields(object.AsDocument())) {
    if (!seen.insert(field.name).second) return InvalidArgument(field.name, ": it is there twice");
    TERRANE_RETURN_IF_ERROR(Annotate(take(field.name, field.value), field.name));
  }
  return absl::OkStatus();
}

absl::Status ReadSetting(ValueView value, std::string* text) {
  if (value.type() != Type::kString || value.AsString().empty() || value.AsString().find('\0') != std::string::npos)
    return InvalidArgument("expected a string that is not empty");
  *text = value.AsString();
  return absl::OkStatus();
}

absl::Status ReadSetting(ValueView value, bool* flag) {
  if (value.type() != Type::kBool) return InvalidArgument("expected true or false");
  *flag = value.AsBool();
  return absl::OkStatus();
}

// One name may stand without an array.
absl::Status ReadSetting(ValueView value, std::vector<std::string>* names) {
  if (value.type() != Type::kArray) return ReadSetting(value, &names->emplace_back());
  for (const Field& element : document::Fields(value.AsDocument()))
    TERRANE_RETURN_IF_ERROR(ReadSetting(element.value, &names->emplace_back()));
  return absl::OkStatus();
}

absl::Status ReadFieldRule(ValueView rule, FieldRule* field) {
  if (rule.type() == Type::kNull) return absl::OkStatus();
  if (rule.type() == Type::kString) return ReadSetting(rule, &field->name);
  if (rule.type() != Type::kDocument) return InvalidArgument("expected a name, null or an object");
  field->name = field->column;
  return ForEachSetting(rule, [&](std::string_view name, ValueView value) {
    if (name == "name") return ReadSetting(value, &field->name);
    if (name == "type") return ReadSetting(value, &field->type);
    if (name == "same_spelling") return ReadSetting(value, &field->same_spelling);
    if (name != "bytes") return NoSuchSetting(name, {"name", "type", "bytes", "same_spelling"});
    field->utf8_bytes = value.type() == Type::kString && value.AsString() == "utf8";
    return field->utf8_bytes ? absl::OkStatus() : InvalidArgument("expected \"utf8\"");
  });
}

absl::Status ReadTableSetting(std::string_view name, ValueView value, std::vector<std::string> others,
                              TableRule* rule) {
  if (name == "table") return ReadSetting(value, &rule->table);
  if (name == "key") return ReadSetting(value, &rule->key);
  if (name == "fields") {
    return ForEachSetting(value, [&](std::string_view column, ValueView field) {
      rule->fields.push_back({std::string(column)});
      return ReadFieldRule(field, &rule->fields.back());
    });
  }
  if (name == "columns") {
    return ForEachSetting(value, [&](std::string_view column, ValueView type) {
      std::string text;
      TERRANE_RETURN_IF_ERROR(ReadSetting(type, &text));
      rule->columns.push_back(ColumnOfType(std::string(column), text));
      return absl::OkStatus();
    });
  }
  others.insert(others.begin(), {"table", "fields", "key", "columns"});
  return NoSuchSetting(name, others);
}

absl::Status ReadEmbedRule(ValueView object, EmbedRule* rule) {
  rule->rows.table = rule->field;
  TERRANE_RETURN_IF_ERROR(ForEachSetting(object, [&](std::string_view name, ValueView value) {
    if (name == "by") return ReadSetting(value, &rule->by);
    if (name == "one") return ReadSetting(value, &rule->one);
    if (name == "embed") return InvalidArgument("tables are embedded only one level deep");
    return ReadTableSetting(name, value, {"by", "one"}, &rule->rows);
  }));
  return rule->by.empty() ? InvalidArgument("\"by\" must name the columns that hold the parent's key")
                          : absl::OkStatus();
}

absl::Status ReadCollectionRule(std::string_view collection, ValueView object, Mapping* mapping) {
  const std::string database(collection.substr(0, collection.find('.')));
  if (mapping->collections.empty()) mapping->database = database;
  if (database != mapping->database)
    return InvalidArgument("all collections must be in the database ", mapping->database);
  CollectionRule& rule = mapping->collections.emplace_back();
  rule.collection = collection;
  rule.rows.table = collection.substr(database.size() + 1);
  if (rule.rows.table == kCutoverTable || rule.rows.table == kCountersCollection)
    return InvalidArgument("the cutover needs this name for itself");
  return ForEachSetting(object, [&](std::string_view name, ValueView value) {
    if (name != "embed") return ReadTableSetting(name, value, {"embed"}, &rule.rows);
    return ForEachSetting(value, [&](std::string_view field, ValueView embed) {
      rule.embed.push_back({std::string(field)});
      return ReadEmbedRule(embed, &rule.embed.back());
    });
  });
}

absl::Status ReadTopSetting(std::string_view name, ValueView value, Mapping* mapping) {
  if (name.find('.') != std::string_view::npos) return ReadCollectionRule(name, value, mapping);
  if (name == "name") return ReadSetting(value, &mapping->name);
  if (name == "time_zone") {
    TERRANE_RETURN_IF_ERROR(ReadSetting(value, &mapping->time_zone));
    return ParseTimeZone(mapping->time_zone).status();
  }
  if (name != "source") return NoSuchSetting(name, {"source", "name", "time_zone", "DATABASE.COLLECTION"});
  std::string text;
  TERRANE_RETURN_IF_ERROR(ReadSetting(value, &text));
  TERRANE_ASSIGN_OR_RETURN(mapping->source, ParseAddress(text));
  if (!mapping->source.password) return absl::OkStatus();
  return InvalidArgument("a password does not belong into this file. Use option_file= or TERRANE_SOURCE_PASSWORD");
}

std::string InQuotes(std::string_view text) {
  return document::ToRelaxedJson(document::Value::String(text));
}

std::string NamesText(std::vector<std::string> names) {
  for (std::string& name : names) name = InQuotes(name);
  return StrCat("[", Joined(names, ", "), "]");
}

std::string FieldRuleText(const FieldRule& field) {
  if (field.name.empty()) return "null";
  std::vector<std::string> parts;
  if (!field.type.empty()) parts.push_back("\"type\": " + InQuotes(field.type));
  if (field.utf8_bytes) parts.emplace_back(R"("bytes": "utf8")");
  if (field.same_spelling) parts.emplace_back(R"("same_spelling": true)");
  if (parts.empty()) return InQuotes(field.name);
  if (field.name != field.column) parts.push_back("\"name\": " + InQuotes(field.name));
  return StrCat("{", Joined(parts, ", "), "}");
}

std::vector<std::string> TableRuleLines(const TableRule& rule) {
  std::vector<std::string> columns, fields;
  columns.reserve(rule.columns.size());
  fields.reserve(rule.fields.size());
  for (const Column& column : rule.columns)
    columns.push_back(StrCat(InQuotes(column.name), ": ", InQuotes(column.kind == Kind::kJson ? "json" : column.type)));
  for (const FieldRule& field : rule.fields)
    fields.push_back(StrCat(InQuotes(field.column), ": ", FieldRuleText(field)));
  return {"\"table\": " + InQuotes(rule.table), "\"key\": " + NamesText(rule.key),
          StrCat("\"columns\": {", Joined(columns, ", "), "}"), StrCat("\"fields\": {", Joined(fields, ", "), "}")};
}

std::string ObjectText(const std::vector<std::string>& lines, size_t depth) {
  const std::string start = "\n" + std::string(2 * depth, ' ');
  return StrCat("{", start, "  ", Joined(lines, "," + start + "  "), start, "}");
}

}  // namespace

absl::StatusOr<Mapping> ParseMapping(std::string_view json) {
  TERRANE_ASSIGN_OR_RETURN(const document::Value file, document::ValueFromJson(json));
  Mapping mapping;
  TERRANE_RETURN_IF_ERROR(ForEachSetting(
      file, [&](std::string_view name, ValueView value) { return ReadTopSetting(name, value, &mapping); }));
  if (mapping.collections.empty()) return InvalidArgument(R"(expected a collection, such as "shop.orders": {})");
  if (mapping.name.empty()) mapping.name = mapping.source.database;
  if (mapping.name.size() > kLongestCutoverName) return InvalidArgument("name: expected at most 64 bytes");
  return mapping;
}

std::string MappingText(const Mapping& mapping) {
  std::vector<std::string> lines = {"\"source\": " + InQuotes(mapping.source.uri),
                                    "\"time_zone\": " + InQuotes(mapping.time_zone)};
  if (mapping.name != mapping.source.database) lines.push_back("\"name\": " + InQuotes(mapping.name));
  for (const CollectionRule& rule : mapping.collections) {
    std::vector<std::string> settings = TableRuleLines(rule.rows), embedded;
    for (const EmbedRule& embed : rule.embed) {
      std::vector<std::string> inner = TableRuleLines(embed.rows);
      inner.push_back(StrCat("\"by\": ", NamesText(embed.by), embed.one ? ", \"one\": true" : ""));
      embedded.push_back(StrCat(InQuotes(embed.field), ": ", ObjectText(inner, 3)));
    }
    if (!embedded.empty()) settings.push_back("\"embed\": " + ObjectText(embedded, 2));
    lines.push_back(StrCat(InQuotes(rule.collection), ": ", ObjectText(settings, 1)));
  }
  return ObjectText(lines, 0);
}

int64_t FingerprintOfRules(Mapping mapping) {
  const auto forget_columns = [](TableRule& rule) {
    rule.columns.clear();
    rule.key.clear();
  };
  mapping.source.uri.clear();
  for (CollectionRule& rule : mapping.collections) {
    forget_columns(rule.rows);
    for (EmbedRule& embed : rule.embed) forget_columns(embed.rows);
  }
  const std::string text = MappingText(mapping);
  return static_cast<int64_t>(XXH3_64bits(text.data(), text.size()));
}

absl::StatusOr<absl::TimeZone> ParseTimeZone(const std::string& name) {
  if (name == "UTC") return absl::UTCTimeZone();
  absl::Time epoch;
  if (name.starts_with('+') || name.starts_with('-')) {
    if (absl::ParseTime("%Ez", name, &epoch, nullptr))
      return absl::FixedTimeZone(static_cast<int>(-absl::ToUnixSeconds(epoch)));
  } else if (name != "localtime") {
    if (const std::optional<absl::TimeZone> zone = document::LoadNamedZone(name)) return *zone;
  }
  return InvalidArgument("no time zone \"", name, "\". Expected one like UTC, +01:00 or Europe/Berlin");
}

absl::StatusOr<Tables> DescribedTables(const Mapping& mapping) {
  Tables tables;
  const auto add = [&](const TableRule& rule) {
    if (rule.columns.empty() || rule.key.empty())
      return InvalidArgument("table ", rule.table,
                             " has no \"columns\" or no \"key\". `terrane cutover plan FILE` adds them");
    const TableName name{mapping.source.database, rule.table};
    tables[name] = {.name = name, .columns = rule.columns, .indexes = {{"PRIMARY", rule.key, true}}};
    return absl::OkStatus();
  };
  for (const CollectionRule& rule : mapping.collections) {
    TERRANE_RETURN_IF_ERROR(add(rule.rows));
    for (const EmbedRule& embed : rule.embed) TERRANE_RETURN_IF_ERROR(add(embed.rows));
  }
  return tables;
}

}  // namespace terrane::relational
