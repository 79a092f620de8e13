#include "tools/cutover/mongodb/shadow/command.h"

#include <set>

#include "absl/strings/ascii.h"
#include "cluster/workload/filter_shape.h"
#include "common/base/strings.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "tools/cutover/mongodb/shadow/fields.h"
#include "tools/importer/mongo_connection.h"
#include "tools/importer/mongo_uri.h"

namespace terrane::cutover::mongodb {
namespace {

using document::ArrayBuilder;
using document::Builder;

std::string ShapeOfField(const document::Field& field) {
  if (field.name == "autocommit") return " in a transaction";
  if (field.name.starts_with('$') ||
      IsAmong(field.name, {"lsid", "txnNumber", "startTransaction", "recoveryToken", "comment", "maxTimeMS", "ordered",
                           "cursor", "documents", "apiVersion"}))
    return "";
  if (field.value.type() == document::Type::kBool) return field.value.AsBool() ? StrCat(" ", field.name) : "";
  if (field.name == "limit" && field.value.ToInt64() == 0) return "";
  if (IsAmong(field.name, {"sort", "hint", "collation", "writeConcern"}))
    return StrCat(" ", field.name, " ", workload::Excerpt(document::ToRelaxedJson(field.value)));
  if (!field.value.IsContainer()) return StrCat(" ", field.name);
  const std::string_view fields = field.value.AsDocument();
  if (field.name == "readConcern") {
    const std::string_view level = tools::TextAt(fields, "level");
    return level.empty() ? "" : StrCat(" readConcern ", level);
  }
  const bool is_change = IsAmong(field.name, {"u", "update", "updateMods"});
  if (is_change && field.value.type() == document::Type::kDocument && !FirstOf(fields).name.starts_with('$'))
    return " replacement";
  const bool needs_name =
      !is_change && !IsAmong(field.name, {"q", "query", "filter", "pipeline", "indexes", "explain"});
  return StrCat(needs_name ? StrCat(" ", field.name) : "", " ", workload::ShapeOf(fields, false));
}

std::string ShapeOfCommand(std::string_view subject, std::string_view verb, std::string_view fields) {
  constexpr size_t kLongestShape = 4000;
  std::string shape = StrCat(subject, " ", verb);
  for (const document::Field& field : document::Fields(fields)) {
    if (field.name != verb || field.value.IsContainer()) shape += ShapeOfField(field);
  }
  return workload::Excerpt(shape, kLongestShape);
}

void CollectVariables(std::string_view bson, std::set<std::string_view>* names) {
  const auto fits_name = [](unsigned char c) { return absl::ascii_isalnum(c) || c == '_' || c >= 0x80; };
  for (const document::Field& field : document::Fields(bson)) {
    if (field.value.IsContainer()) CollectVariables(field.value.AsDocument(), names);
    if (field.value.type() != document::Type::kString || !field.value.AsString().starts_with("$$")) continue;
    const std::string_view path = field.value.AsString().substr(2), name = path.substr(0, path.find('.'));
    if (name.empty() || !std::ranges::all_of(name, fits_name)) continue;
    const auto first = static_cast<unsigned char>(name[0]);
    if (absl::ascii_islower(first) || first >= 0x80) names->insert(name);
  }
}

// The entry of a statement lacks the `let` of its command.
Builder NullsForVariables(std::string_view statement) {
  std::set<std::string_view> names;
  CollectVariables(statement, &names);
  Builder let;
  for (const std::string_view name : names) let.AppendNull(name);
  return let;
}

void AppendBulkOperation(std::string_view collection, const Builder& operation, Builder* command) {
  command->Append("ops", ArrayBuilder().Add(operation));
  command->Append("nsInfo", ArrayBuilder().Add(Builder().Append("ns", collection)));
}

Builder BulkInsertOfNothing() {
  return Builder().Append("insert", 0).Append("document", Builder());
}

// `collection` is DATABASE.COLLECTION.
ShadowCommand CommandOfStatement(std::string_view collection, std::string_view recorded) {
  const bool is_of_bulk = FirstOf(recorded).name != "q";
  const std::string_view usual_verb = document::FindDirect(recorded, "u") ? "update" : "delete";
  const std::string_view verb = is_of_bulk ? FirstOf(recorded).name : usual_verb;
  Builder statement, command;
  if (is_of_bulk) statement.Append(verb, 0);
  for (const document::Field& field : document::Fields(recorded)) {
    const bool was_added = IsAmong(field.name, {"comment", "sampleId"}) || field.name.starts_with('$');
    if (field.name != verb && !was_added) statement.AppendElement(field.element);
  }
  if (is_of_bulk) {
    AppendBulkOperation(collection, verb == "insert" ? BulkInsertOfNothing() : statement,
                        &command.Append("bulkWrite", 1));
  } else {
    command.Append(verb, collection.substr(collection.find('.') + 1));
    command.Append(StrCat(verb, "s"), ArrayBuilder().Add(statement));
  }
  return {.database = std::string(is_of_bulk ? "admin" : DatabaseIn(collection)),
          .command = command.Append("let", NullsForVariables(recorded)).Finish(),
          .shape = ShapeOfCommand(collection, verb, statement.Finish()),
          .part = verb == "insert" ? ShadowCommand::Part::kOptionsOfInsert : ShadowCommand::Part::kStatement};
}

// Gives a write one statement if MongoDB has recorded none.
ShadowCommand::Part CompleteWrite(std::string_view recorded, Builder* command) {
  const std::string_view verb = FirstOf(recorded).name;
  const std::string list = verb == "insert" ? "documents" : verb == "bulkWrite" ? "ops" : StrCat(verb, "s");
  const bool lacks_list =
      IsAmong(verb, {"insert", "update", "delete", "bulkWrite"}) && tools::DocumentAt(recorded, list).empty();
  for (const document::Field& field : document::Fields(recorded)) {
    if (!lacks_list || !IsAmong(field.name, {list, "nsInfo"})) command->AppendElement(field.element);
  }
  if (!lacks_list) return ShadowCommand::Part::kWhole;
  Builder statement;
  if (verb == "update") statement.Append("q", Builder()).Append("u", Builder());
  if (verb == "delete") statement.Append("q", Builder()).Append("limit", 1);
  if (verb == "bulkWrite") {
    AppendBulkOperation(StrCat(kOwnDatabase, ".unknown"), BulkInsertOfNothing(), command);
  } else {
    command->Append(list, ArrayBuilder().Add(statement));
  }
  return verb == "insert" ? ShadowCommand::Part::kOptionsOfInsert : ShadowCommand::Part::kOptionsOfChange;
}

// The collection that the command is about, or else its database.
std::string SubjectOf(std::string_view name, std::string_view command) {
  const document::Field first = FirstOf(command);
  const std::string_view database = DatabaseIn(name);
  if (IsAmong(first.name, {"insert", "update", "delete"}) && first.value.type() == document::Type::kString)
    return StrCat(database, ".", first.value.AsString());
  return std::string(name.substr(database.size()).starts_with(".$cmd") ? database : name);
}

}  // namespace

bool ComesFromServer(std::string_view entry) {
  const std::string_view command = tools::DocumentAt(entry, "command");
  if (tools::TextAt(entry, "type") == "none" || FirstOf(command).name.starts_with('_')) return true;
  for (const document::Field& field : document::Fields(command)) {
    if (IsAmong(field.name, {"$client", "$configTime", "$replData", "mayBypassWriteBlocking", "shardVersion",
                             "databaseVersion", "stmtIds", "upsertSupplied"}))
      return true;
  }
  return document::FindField(command, "lsid.uid").has_value();
}

std::optional<ShadowCommand> ShadowCommand::Of(std::string_view entry, const Plan& plan) {
  const std::string_view name = tools::TextAt(entry, "ns"), recorded = tools::DocumentAt(entry, "command");
  const document::Field first = FirstOf(recorded);
  if (IsAmong(first.name, {"", "getMore", "killCursors"}) || ComesFromServer(entry)) return std::nullopt;
  const std::string subject = SubjectOf(name, recorded);
  // Servers talk to each other in their own databases too, but without a session.
  const bool is_about_server = tools::IsServerDatabase(DatabaseIn(subject)) && document::FindDirect(recorded, "lsid");
  if (!is_about_server && !plan.Covers(subject)) return std::nullopt;
  ShadowCommand rebuilt;
  if (first.name == "q" || (IsAmong(first.name, {"insert", "update", "delete"}) && first.value.IsNumber())) {
    rebuilt = CommandOfStatement(subject, recorded);
  } else {
    Builder command;
    rebuilt.part = CompleteWrite(recorded, &command);
    rebuilt.command = command.Finish();
    rebuilt.database = document::FindDirect(recorded, "$db") ? tools::TextAt(recorded, "$db") : DatabaseIn(name);
    rebuilt.shape = ShapeOfCommand(subject, first.name, recorded);
  }
  rebuilt.has_failed = document::FindDirect(entry, "errCode").has_value();
  return rebuilt;
}

}  // namespace terrane::cutover::mongodb
