// applyOps, with which `mongorestore --oplogReplay` sends entries of MongoDB's oplog. Each becomes ordinary commands of the
// same user, and may be applied twice.
#include <algorithm>

#include "proxy/mongo/commands.h"
#include "proxy/mongo/dispatch.h"
#include "proxy/mongo/write/oplog_diff.h"

namespace terrane::mongo {

namespace {

struct ReplayedEntry {
  std::string_view kind;
  std::string_view database;
  std::string_view collection;
  std::string_view object;  // a document, a change or a command
  std::string filter;
};

// An error of a statement counts as one of the command.
Task RunReplayed(Command& outer, std::string_view database, const std::string& bson, std::string* answer) {
  if (outer.cancelled()) co_return absl::CancelledError("applyOps was interrupted");
  Command inner(&outer.shared, &outer.peer, {.command = bson, .database = database});
  inner.interrupt = outer.interrupt;
  const absl::Status status = inner.End(co_await Dispatch(inner));
  *answer = inner.first_field.empty() ? inner.reply.Finish() : Builder().AppendElement(inner.first_field).Finish();
  const std::optional<ValueView> errors = FindDirect(*answer, "writeErrors");
  if (!errors) co_return status;
  Arguments error("writeErrors", FirstField(errors->AsDocument()).value.AsDocument());
  co_return Error(static_cast<Code>(error.Count("code").value_or(1)), error.Text("errmsg"));
}

std::string ReplayedUpdate(const ReplayedEntry& entry, std::string_view filter, std::string_view change) {
  const Builder statement =
      Builder().AppendDocument("q", filter).AppendDocument("u", change).Append("upsert", entry.kind == "i");
  return Object("update", entry.collection)
      .Append("updates", ArrayBuilder().Add(statement))
      .Append("bypassDocumentValidation", true)
      .Append("bypassEmptyTsReplacement", true)
      .Finish();
}

Builder WithoutFields(std::string_view bson, std::initializer_list<std::string_view> names) {
  Builder rest;
  for (const Field& field : Fields(bson)) {
    if (std::ranges::count(names, field.name) == 0) rest.AppendElement(field.element);
  }
  return rest;
}

// It replaces the document only if nobody has changed it since it was found. Empty: there is none.
absl::StatusOr<std::string> UpdateByDiff(const ReplayedEntry& entry, std::string_view found, std::string_view diff) {
  const ValueView batch = document::FindField(found, "cursor.firstBatch").value_or(ValueView());
  const ValueView old = FirstField(batch.AsDocument()).value;
  if (!old.IsContainer()) return "";
  TERRANE_ASSIGN_OR_RETURN(const std::string changed, ApplyDiff(old.AsDocument(), diff));
  const Builder unchanged = Object("$eq", ArrayBuilder().Add("$$ROOT").Add(Object("$literal", old)));
  return ReplayedUpdate(entry, WithoutFields(entry.filter, {}).Append("$expr", unchanged).Finish(), changed);
}

Task ReplayDiff(Command& command, const ReplayedEntry& entry, std::string_view diff) {
  const std::string find =
      Object("find", entry.collection).AppendDocument("filter", entry.filter).Append("limit", 1).Finish();
  for (std::string answer; FindDirect(answer, "n").value_or(ValueView()).ToInt64() != 1;) {
    TERRANE_CO_RETURN_IF_ERROR(co_await RunReplayed(command, entry.database, find, &answer));
    const absl::StatusOr<std::string> update = UpdateByDiff(entry, answer, diff);
    if (!update.ok() || update->empty()) co_return update.status();
    TERRANE_CO_RETURN_IF_ERROR(co_await RunReplayed(command, entry.database, *update, &answer));
  }
  co_return absl::OkStatus();
}

// Empty: there is nothing to do.
absl::StatusOr<std::string> ReplayedCommand(std::string_view object) {
  const Field first = FirstField(object);
  if (first.name == "startIndexBuild" || first.name == "abortIndexBuild") return "";
  if (first.name == "commitIndexBuild")
    return Object("createIndexes", first.value)
        .Append("indexes", FindDirect(object, "indexes").value_or(ValueView()))
        .Finish();
  if (first.name == "createIndexes")
    return Object(first.name, first.value)
        .Append("indexes", ArrayBuilder().Add(WithoutFields(object, {first.name})))
        .Finish();
  // The dump may have both names.
  if (first.name == "renameCollection")
    return WithoutFields(object, {"dropTarget", "stayTemp"}).Append("dropTarget", true).Finish();
  constexpr std::string_view kAsTheyAre[] = {"create", "collMod", "drop", "dropDatabase", "dropIndexes", "applyOps"};
  if (std::ranges::count(kAsTheyAre, first.name) > 0)
    return WithoutFields(object, {"idIndex", "temp", "count"}).Finish();
  return Error(Code::kCommandNotSupported, "the command '", first.name, "' is not supported in an oplog");
}

// MongoDB logs a view as a document of system.views.
absl::StatusOr<std::string> ReplayedView(const ReplayedEntry& entry) {
  const std::string_view whole = Arguments("o", entry.object).Text("_id");
  const std::string_view name = whole.substr(whole.find('.') + 1);
  Builder view = Object(entry.kind == "d" ? "drop" : entry.kind == "i" ? "create" : "collMod", name);
  for (const Field& field : Fields(entry.object)) {
    if (field.name != "_id" && (entry.kind == "i" || field.name != "collation")) view.AppendElement(field.element);
  }
  return view.Finish();
}

absl::StatusOr<std::string> CommandOfEntry(const ReplayedEntry& entry) {
  if (entry.kind == "n") return "";
  if (entry.kind == "c")
    return document::Equal(FirstField(entry.object).value, Value::String("system.views"))
               ? ""
               : ReplayedCommand(entry.object);
  if (entry.kind != "i" && entry.kind != "u" && entry.kind != "d")
    return InvalidArgument("field 'op' must be i, u, d, c or n");
  if (entry.collection == "system.views") return ReplayedView(entry);
  if (entry.kind != "d") return ReplayedUpdate(entry, entry.filter, WithoutFields(entry.object, {"$v"}).Finish());
  const Builder statement = Builder().AppendDocument("q", entry.filter).Append("limit", 1);
  return Object("delete", entry.collection).Append("deletes", ArrayBuilder().Add(statement)).Finish();
}

absl::StatusOr<ReplayedEntry> ReadReplayedEntry(std::string_view bson) {
  Arguments fields("applyOps", bson);
  fields.Require("o");
  const std::string_view name = fields.Text("ns");
  ReplayedEntry entry{fields.Text("op"), access::DatabaseIn(name), name.substr(name.find('.') + 1),
                      fields.Document("o")};
  const std::optional<ValueView> id = FindDirect(entry.kind == "u" ? fields.Document("o2") : entry.object, "_id");
  TERRANE_RETURN_IF_ERROR(fields.status());
  if (!id && entry.kind != "c" && entry.kind != "n")
    return InvalidArgument("field '", entry.kind == "u" ? "o2" : "o", "' lacks _id");
  entry.filter = Object("_id", Object("$eq", id.value_or(ValueView()))).Finish();
  if (entry.kind == "c" && FirstField(entry.object).name == "renameCollection") entry.database = "admin";
  return entry;
}

Task Replay(Command& command, std::string_view bson) {
  const absl::StatusOr<ReplayedEntry> entry = ReadReplayedEntry(bson);
  if (!entry.ok()) co_return entry.status();
  const ValueView diff = FindDirect(entry->object, "diff").value_or(ValueView());
  if (entry->kind == "u" && diff.IsContainer() && FindDirect(entry->object, "$v"))
    co_return co_await ReplayDiff(command, *entry, diff.AsDocument());
  const absl::StatusOr<std::string> ordinary = CommandOfEntry(*entry);
  if (!ordinary.ok() || ordinary->empty()) co_return ordinary.status();
  std::string answer;
  const absl::Status status = co_await RunReplayed(command, entry->database, *ordinary, &answer);
  const Code code = status.ok() ? Code::kBadValue : CodeOf(status);
  const bool was_applied =
      code == Code::kNamespaceExists || code == Code::kNamespaceNotFound || code == Code::kIndexNotFound;
  co_return was_applied ? absl::OkStatus() : status;
}

}  // namespace

Task ApplyOps(Command& command) {
  TERRANE_CO_RETURN_IF_ERROR(command.Require(access::Need()));
  const std::vector<std::string_view> entries = command.arguments.DocumentList("applyOps");
  command.arguments.Ignore({"allowAtomic", "bypassDocumentValidation", "oplogApplicationMode"});
  command.arguments.Refuse({"preCondition", "alwaysUpsert"});
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  ArrayBuilder results;
  for (const std::string_view entry : entries) {
    const absl::Status status = co_await Replay(command, entry);
    if (!status.ok()) co_return Annotate(status, StrCat("entry ", results.size()));
    results.Add(true);
  }
  command.reply.Append("applied", results.size()).Append("results", results);
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
