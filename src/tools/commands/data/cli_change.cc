// terrane update|replace|delete
#include "common/runtime/process.h"
#include "document/extended_json.h"
#include "document/update/update_request.h"
#include "tools/commands/data/cli_write.h"
#include "tools/interrupt.h"
#include "tools/json.h"

namespace terrane::tools {
namespace {

absl::Status CheckResume(const WriteArguments& arguments) {
  if (!arguments.resume.empty() && !arguments.multi) return InvalidArgument("--resume is for --multi only");
  if (arguments.first_use && arguments.resume.empty()) return InvalidArgument("--first-use is for --resume only");
  return absl::OkStatus();
}

// Refuses an empty filter. Mostly it comes from a shell variable that is not set, and would change every document.
absl::StatusOr<std::string> Filter(const WriteArguments& arguments) {
  if (arguments.filter.find_first_not_of(" \t\r\n") == std::string::npos) {
    return InvalidArgument("filter: it is empty. Write '{}' if you mean every document");
  }
  absl::StatusOr<std::string> bson = ParseQuery(arguments.filter);
  return bson.ok() ? bson : Annotate(bson.status(), "filter");
}

using client::DocumentChange;

absl::StatusOr<int> RunReplace(Cli& cli, const WriteArguments& arguments) {
  TERRANE_RETURN_IF_ERROR(CheckReturn(arguments));
  TERRANE_ASSIGN_OR_RETURN(const std::string filter, Filter(arguments));
  absl::StatusOr<std::string> replacement = document::DocumentFromJson(arguments.document);
  if (!replacement.ok()) return Annotate(replacement.status(), "document");
  if (!arguments.returned.empty()) {
    return RunReturning(cli, arguments, filter, {DocumentChange::Kind::kReplace, *std::move(replacement)});
  }
  const InterruptWatch watch;
  TERRANE_ASSIGN_OR_RETURN(const client::CallOptions call, WriteCall(cli, arguments));
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  absl::StatusOr<client::UpdateResult> result =
      client->Replace(arguments.collection, filter, *replacement, arguments.upsert, call);
  if (!result.ok()) return WriteFailed(cli, *client, result.status(), arguments, call);
  return PrintUpdated(cli, *result);
}

absl::StatusOr<int> RunUpdate(Cli& cli, const WriteArguments& arguments) {
  TERRANE_RETURN_IF_ERROR(CheckResume(arguments));
  TERRANE_RETURN_IF_ERROR(CheckReturn(arguments));
  TERRANE_ASSIGN_OR_RETURN(const std::string filter, Filter(arguments));
  const absl::StatusOr<std::string> update = document::UpdateFromJson(arguments.document);
  if (!update.ok()) return Annotate(update.status(), "update");
  if (!arguments.returned.empty()) {
    return RunReturning(cli, arguments, filter, {DocumentChange::Kind::kUpdate, *update});
  }
  if (arguments.multi) return RunUpdateMany(cli, arguments, filter, *update);
  const InterruptWatch watch;
  client::Client::UpdateOptions options;
  TERRANE_ASSIGN_OR_RETURN(options.call, WriteCall(cli, arguments));
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  options.upsert = arguments.upsert;
  absl::StatusOr<client::UpdateResult> result = client->Update(arguments.collection, filter, *update, options);
  if (!result.ok()) return WriteFailed(cli, *client, result.status(), arguments, options.call);
  return PrintUpdated(cli, *result);
}

absl::StatusOr<int> RunDelete(Cli& cli, const WriteArguments& arguments) {
  TERRANE_RETURN_IF_ERROR(CheckResume(arguments));
  TERRANE_RETURN_IF_ERROR(CheckReturn(arguments));
  TERRANE_ASSIGN_OR_RETURN(const std::string filter, Filter(arguments));
  if (!arguments.returned.empty()) {
    return RunReturning(cli, arguments, filter, {DocumentChange::Kind::kDelete});
  }
  if (arguments.multi) return RunDeleteMany(cli, arguments, filter);
  const InterruptWatch watch;
  TERRANE_ASSIGN_OR_RETURN(const client::CallOptions call, WriteCall(cli, arguments));
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  absl::StatusOr<int64_t> deleted = client->Delete(arguments.collection, filter, false, call);
  if (!deleted.ok()) return WriteFailed(cli, *client, deleted.status(), arguments, call);
  return PrintDeleted(cli, *deleted);
}

}  // namespace

int PrintUpdated(const Cli& cli, const client::UpdateResult& result) {
  if (cli.json) {
    JsonObject object;
    object.Add("matched", result.matched).Add("modified", result.modified);
    if (!result.upserted_id.empty()) object.AddRaw("upserted_id", document::ToRelaxedJson(result.upserted_id));
    cli.Line(object.Finish());
  } else if (!result.upserted_id.empty()) {
    cli.Line("inserted " + document::ToRelaxedJson(result.upserted_id));
  } else {
    cli.Line(StrCat("matched ", Count(result.matched), ", modified ", Count(result.modified)));
  }
  return kExitOk;
}

int PrintDeleted(const Cli& cli, int64_t deleted) {
  cli.Line(cli.json ? JsonObject().Add("deleted", deleted).Finish() : "deleted " + Plural(deleted, "document"));
  return kExitOk;
}

void AddChangeCommands(Command& root, Cli& cli) {
  auto write = std::make_shared<WriteArguments>();
  const auto add = [&](const char* name, const char* help, auto run) -> Command& {
    Command& command = AddCommand(root, cli, name, help, write, run);
    command.ListedAs("Change the first match, or all with --multi");
    command.Add("collection", &write->collection, kCollectionHelp).Required();
    command.Add("filter", &write->filter, "Which documents; '{}' means all").Required();
    return command;
  };
  const auto add_multi = [&](Command& command) {
    command.Add("--multi", &write->multi, "Apply to all matching documents, however many there are");
    command
        .Add("--resume", &write->resume, "With --multi: continue an interrupted command, which has printed this token")
        .Type("TOKEN");
    command.Add("--first-use", &write->first_use,
                "With --resume: this token was never used before, so it is still valid after 20 minutes");
  };
  Command& update = add("update", "Update the first matching document, or all with --multi", RunUpdate);
  update.Example("terrane update shop.orders '{\"_id\": 1}' '{\"$inc\": {\"n\": 1}}'");
  update.Add("update", &write->document, "For example '{\"$inc\": {\"n\": 1}}'").Required();
  add_multi(update);
  update.Add("--upsert", &write->upsert, "Insert a document if none matches");
  AddReturnOptions(update, *write, /*deletes=*/false);
  AddWriteOptions(update, *write);

  Command& replace = add("replace", "Replace the first matching document", RunReplace);
  replace.Example("terrane replace shop.orders '{\"_id\": 1}' '{\"customer\": \"c-17\", \"total\": 3}'");
  replace.Add("document", &write->document, "The new document; _id stays").Required();
  replace.Add("--upsert", &write->upsert, "Insert a document if none matches");
  AddReturnOptions(replace, *write, /*deletes=*/false);
  AddWriteOptions(replace, *write);

  Command& remove = add("delete", "Delete the first matching document, or all with --multi", RunDelete);
  remove.Example("terrane delete shop.orders '{\"_id\": 1}'");
  add_multi(remove);
  AddReturnOptions(remove, *write, /*deletes=*/true);
  AddWriteOptions(remove, *write);
}

}  // namespace terrane::tools
