// terrane update|replace|delete --return
#include "common/runtime/process.h"
#include "document/extended_json.h"
#include "tools/commands/data/cli_write.h"
#include "tools/interrupt.h"
#include "tools/json.h"

namespace terrane::tools {
namespace {

// What is not the document goes to standard error, so that scripts get the document alone.
int PrintReturned(const Cli& cli, const client::FindAndModifyResult& result, bool canonical) {
  const auto to_json = [canonical](const std::string& bson) {
    return canonical ? document::ToCanonicalJson(bson) : document::ToRelaxedJson(bson);
  };
  if (cli.json) {
    JsonObject object;
    object.Add("matched", result.matched).Add("modified", result.modified).Add("deleted", result.deleted);
    if (!result.upserted_id.empty()) object.AddRaw("upserted_id", document::ToRelaxedJson(result.upserted_id));
    object.AddRaw("document", result.document ? to_json(*result.document) : "null");
    cli.Line(object.Finish());
    return kExitOk;
  }
  if (result.document) {
    cli.BeginData();
    cli.Line(to_json(*result.document));
  } else if (result.upserted_id.empty()) {
    cli.err << "no document matches" << std::endl;
  } else {
    cli.err << "inserted " << document::ToRelaxedJson(result.upserted_id) << ", so there was none before" << std::endl;
  }
  return kExitOk;
}

}  // namespace

absl::StatusOr<int> RunReturning(Cli& cli, const WriteArguments& arguments, const std::string& filter,
                                 const client::DocumentChange& change) {
  if (arguments.multi) return InvalidArgument("--return is for one document, so it excludes --multi");
  client::FindAndModifyOptions options;
  options.return_new = arguments.returned == "after";
  options.upsert = arguments.upsert;
  absl::StatusOr<std::string> projection = ParseQuery(arguments.projection);
  if (!projection.ok()) return Annotate(projection.status(), "--projection");
  options.projection = *std::move(projection);
  absl::StatusOr<std::string> sort = ParseQuery(arguments.sort);
  if (!sort.ok()) return Annotate(sort.status(), "--sort");
  options.sort = *std::move(sort);
  const InterruptWatch watch;
  TERRANE_ASSIGN_OR_RETURN(options.call, WriteCall(cli, arguments));
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  const auto result = client->FindAndModify(arguments.collection, filter, change, options);
  if (!result.ok()) return WriteFailed(cli, *client, result.status(), arguments, options.call);
  return PrintReturned(cli, *result, arguments.canonical);
}

absl::Status CheckReturn(const WriteArguments& arguments) {
  if (!arguments.returned.empty()) return absl::OkStatus();
  if (!arguments.projection.empty()) return InvalidArgument("--projection is for --return only");
  if (!arguments.sort.empty()) return InvalidArgument("--sort is for --return only");
  if (arguments.canonical) return InvalidArgument("--canonical is for --return only");
  return absl::OkStatus();
}

void AddReturnOptions(Command& command, WriteArguments& arguments, bool deletes) {
  Argument& returned = command.Add(
      "--return", &arguments.returned,
      deletes ? "Print the deleted document" : "Print the document as it was before the change, or is after it");
  deletes ? returned.Type("before").OneOf({"before"}) : returned.Type("before|after").OneOf({"before", "after"});
  command.Add("--projection", &arguments.projection, "With --return: fields to print, for example '{\"customer\": 1}'")
      .Type("JSON");
  command
      .Add("--sort", &arguments.sort,
           StrCat("With --return: ", deletes ? "delete" : "change", " the first match in this order, for example ",
                  "'{\"priority\": -1}'"))
      .Type("JSON");
  command.Add("--canonical", &arguments.canonical, "With --return: JSON that keeps the type of every value");
}

}  // namespace terrane::tools
