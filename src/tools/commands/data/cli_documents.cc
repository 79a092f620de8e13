// terrane find|count|insert
#include <algorithm>

#include "absl/strings/str_join.h"
#include "common/base/units.h"
#include "common/limits/region_names.h"
#include "common/runtime/process.h"
#include "document/extended_json.h"
#include "tools/commands/data/cli_write.h"
#include "tools/formats/document_reader.h"
#include "tools/importer/insert_parts.h"
#include "tools/interrupt.h"
#include "tools/json.h"

namespace terrane::tools {
namespace {

struct FindArguments {
  std::string collection, filter, projection, sort, hint, pipeline, field;
  int64_t limit = 0, skip = 0;
  bool ordered = false, relaxed = false, canonical = false, allow_disk_use = false;
  std::string read;
  std::string regions;
  std::chrono::milliseconds staleness{0};
};

absl::StatusOr<std::string> Query(std::string_view json, std::string_view name) {
  absl::StatusOr<std::string> bson = ParseQuery(json);
  return bson.ok() ? bson : Annotate(bson.status(), name);
}

absl::StatusOr<v1::ReadOptions> ReadOf(const FindArguments& arguments) {
  v1::ReadOptions read;
  if (arguments.read == "local") {
    read.set_mode(v1::LOCAL);
  } else if (arguments.read == "follower" || arguments.read == "nearest") {
    read.set_mode(v1::FOLLOWER);
    read.set_nearest(arguments.read == "nearest");
  } else if (!arguments.read.empty() && arguments.read != "linearizable") {
    return InvalidArgument("--read: \"", arguments.read, "\" is none of linearizable, local, follower, nearest");
  }
  if (arguments.staleness.count() > 0 && read.mode() != v1::FOLLOWER) {
    return InvalidArgument("--max-staleness is for --read follower only, or nearest");
  }
  if (!arguments.regions.empty() && read.mode() != v1::FOLLOWER)
    return InvalidArgument("--region is for --read follower or nearest");
  const absl::StatusOr<std::vector<std::string>> regions = ParseRegions(arguments.regions);
  TERRANE_RETURN_IF_ERROR(Annotate(regions.status(), "--region"));
  read.mutable_regions()->Add(regions->begin(), regions->end());
  read.set_max_staleness_ms(arguments.staleness.count());
  return read;
}

void PrintDocument(Cli& cli, const FindArguments& arguments, std::string_view document) {
  cli.BeginData();
  cli.Line(arguments.canonical && !arguments.relaxed ? document::ToCanonicalJson(document)
                                                     : document::ToRelaxedJson(document));
}

absl::StatusOr<int> PrintAll(Cli& cli, client::Client& client, const FindArguments& arguments,
                             std::unique_ptr<client::Cursor> cursor) {
  while (cli.out) {
    absl::StatusOr<std::optional<std::string>> document = cursor->Next();
    if (!document.ok()) return Explain(client, document.status(), arguments.collection);
    if (!*document) break;
    PrintDocument(cli, arguments, **document);
  }
  return kExitOk;
}

absl::StatusOr<int> RunFind(Cli& cli, const FindArguments& arguments) {
  client::FindOptions options;
  TERRANE_ASSIGN_OR_RETURN(options.filter, ParseQuery(arguments.filter));
  TERRANE_ASSIGN_OR_RETURN(options.projection, Query(arguments.projection, "--projection"));
  options.limit = arguments.limit;
  options.skip = arguments.skip;
  options.ordered = arguments.ordered;
  TERRANE_ASSIGN_OR_RETURN(options.sort, Query(arguments.sort, "--sort"));
  if (options.ordered && !options.sort.empty()) return InvalidArgument("give either --sort or --ordered, not both");
  options.hint = arguments.hint;
  TERRANE_ASSIGN_OR_RETURN(options.read, ReadOf(arguments));
  options.idle_deadline = cli.Deadline();
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  return PrintAll(cli, *client, arguments, client->Find(arguments.collection, std::move(options)));
}

absl::StatusOr<int> AggregateWithDisk(Cli& cli, client::Client& client, const FindArguments& arguments,
                                      std::string_view stages, const v1::ReadOptions& read) {
  constexpr std::chrono::hours kTimeWithDisk{24};
  v1::AggregateRequest request;
  request.set_collection(arguments.collection);
  request.set_pipeline(std::string(stages));
  *request.mutable_read() = read;
  request.set_allow_disk_use(true);
  v1::FindResponse page;
  const auto print = [&] {
    for (const std::string& document : page.documents()) PrintDocument(cli, arguments, document);
    return cli.out ? absl::OkStatus() : absl::CancelledError("the output is closed");
  };
  const absl::Status status =
      client.ReadStream(request, &page, print, {.deadline = cli.deadline.value_or(kTimeWithDisk)});
  if (!status.ok() && cli.out) return Explain(client, status, arguments.collection);
  return kExitOk;
}

absl::StatusOr<int> RunAggregate(Cli& cli, const FindArguments& arguments) {
  const auto stages = document::ValueFromJson(arguments.pipeline, document::JsonMode::kQuery);
  if (!stages.ok()) return Annotate(stages.status(), "pipeline");
  if (stages->type() != document::Type::kArray) {
    return InvalidArgument("pipeline: expected an array of stages, such as '[{\"$match\": {\"total\": 5}}]'");
  }
  client::FindOptions options;
  TERRANE_ASSIGN_OR_RETURN(options.read, ReadOf(arguments));
  options.idle_deadline = cli.Deadline();
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  if (arguments.allow_disk_use)
    return AggregateWithDisk(cli, *client, arguments, stages->view().AsDocument(), options.read);
  return PrintAll(cli, *client, arguments,
                  client->Aggregate(arguments.collection, stages->view().AsDocument(), std::move(options)));
}

absl::StatusOr<int> RunExplain(Cli& cli, const FindArguments& arguments) {
  client::FindOptions find;
  TERRANE_ASSIGN_OR_RETURN(find.filter, ParseQuery(arguments.filter));
  TERRANE_ASSIGN_OR_RETURN(find.sort, Query(arguments.sort, "--sort"));
  find.hint = arguments.hint;
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  const auto explained = client->ExplainFind(arguments.collection, find, cli.Call());
  if (!explained.ok()) return Explain(*client, explained.status(), arguments.collection);
  if (cli.json) {
    cli.Line(ToJson(*explained));
    return kExitOk;
  }
  TERRANE_ASSIGN_OR_RETURN(const v1::CollectionInfo info, FindCollection(cli, *client, arguments.collection));
  TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern pattern, PatternOf(info.collection()));
  cli.Line(StrCat(Plural(explained->matches(), "document"), explained->matches() == 1 ? " matches" : " match",
                  ". Searched ", explained->searched_size(), " of ", Plural(explained->chunks(), "chunk"), ":"));
  for (const v1::ExplainedChunk& chunk : explained->searched()) {
    const v1::SearchPlan& plan = chunk.plan();
    cli.Line(StrCat(
        "  ", chunk.shard(), " ", DescribeRange(chunk.range(), pattern), ": ",
        plan.index().empty() ? "no index" : "index " + plan.index(), ", ",
        plan.entries() > 0 ? Count(plan.entries()) + (plan.entries() == 1 ? " entry" : " entries") + " and " : "",
        Plural(plan.documents(), "document"), " read, ", plan.matches(), plan.matches() == 1 ? " matches" : " match"));
    cli.Line(StrCat("    because ", plan.why()));
    if (plan.bounds_size() > 0) cli.Line(StrCat("    from ", absl::StrJoin(plan.bounds(), ", ")));
    if (!plan.order().empty()) cli.Line(StrCat("    order: ", plan.order()));
  }
  return kExitOk;
}

absl::StatusOr<int> RunDistinct(Cli& cli, const FindArguments& arguments) {
  TERRANE_ASSIGN_OR_RETURN(const std::string filter, ParseQuery(arguments.filter));
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  const auto values = client->Distinct(arguments.collection, arguments.field, filter, cli.Call());
  if (!values.ok()) return Explain(*client, values.status(), arguments.collection);
  cli.BeginData();
  for (const std::string& value : *values) cli.Line(document::ToRelaxedJson(*document::FindDirect(value, "v")));
  return kExitOk;
}

absl::StatusOr<int> RunCount(Cli& cli, const FindArguments& arguments) {
  TERRANE_ASSIGN_OR_RETURN(const std::string filter, ParseQuery(arguments.filter));
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  absl::StatusOr<int64_t> count = client->Count(arguments.collection, filter, cli.Call());
  if (!count.ok()) return Explain(*client, count.status(), arguments.collection);
  cli.Line(cli.json ? JsonObject().Add("count", *count).Finish() : Count(*count));
  return kExitOk;
}

absl::StatusOr<int> RunInsert(Cli& cli, const WriteArguments& arguments) {
  std::vector<std::string> documents;
  formats::InputFile input;
  if (arguments.document == "-") {
    TERRANE_ASSIGN_OR_RETURN(input, formats::OpenInput("-", {}));
  } else {
    const size_t begin = arguments.document.find_first_not_of(" \t\r\n");
    if (begin != std::string::npos && arguments.document[begin] != '{' && arguments.document[begin] != '[') {
      return InvalidArgument("\"", arguments.document,
                             "\" is not JSON. To insert the documents of a file: terrane import ", arguments.collection,
                             " FILE");
    }
    TERRANE_ASSIGN_OR_RETURN(documents, document::DocumentsFromJson(arguments.document));
    if (documents.empty()) return InvalidArgument("no document to insert");
  }
  const InterruptWatch watch;
  TERRANE_ASSIGN_OR_RETURN(const client::CallOptions call, WriteCall(cli, arguments));
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  absl::StatusOr<client::InsertResult> result =
      input.documents ? InsertInParts(*client, arguments.collection, *input.documents, call)
                      : client->Insert(arguments.collection, documents, call);
  if (!result.ok()) return WriteFailed(cli, *client, result.status(), arguments, call);
  std::vector<std::string> ids, errors;
  for (const std::string& id : result->ids) ids.push_back(document::ToRelaxedJson(id));
  for (const v1::WriteError& error : result->errors) errors.push_back(ToJson(error));
  if (cli.json) {
    cli.Line(JsonObject()
                 .Add("inserted", result->inserted)
                 .AddRaw("errors", JsonArray(errors))
                 .AddRaw("ids", JsonArray(ids))
                 .Finish());
  } else {
    std::string line = "inserted " + Plural(result->inserted, "document");
    if (ids.size() == 1) line += " " + ids[0];
    if (result->inserted > 0 || errors.empty()) cli.Line(line);
    for (const v1::WriteError& error : result->errors) {
      cli.err << "error: "
              << (result->inserted + result->errors.size() > 1 ? StrCat("document ", error.index() + 1, ": ") : "")
              << error.message() << std::endl;
    }
  }
  if (errors.empty()) return kExitOk;
  const bool asked_wrongly = std::all_of(result->errors.begin(), result->errors.end(), [](const v1::WriteError& error) {
    return error.code() == static_cast<int>(absl::StatusCode::kInvalidArgument);
  });
  return asked_wrongly ? kExitUsage : kExitFailure;
}

constexpr const char* kReading = "Print documents, their number, or values";
constexpr const char* kComputing = "Run a pipeline, or show how a filter is searched";

}  // namespace

void AddDocumentCommands(Command& root, Cli& cli) {
  auto find = std::make_shared<FindArguments>();
  const auto add_read = [&](const std::string& name, const std::string& help,
                            absl::StatusOr<int> (*run)(Cli&, const FindArguments&)) -> Command& {
    Command& command = AddCommand(root, cli, name, help, find, run);
    command.Add("collection", &find->collection, kCollectionHelp).Required();
    command.Add("filter", &find->filter, "For example '{\"customer\": \"c-17\"}' (default: all documents)");
    return command;
  };
  Command& command = add_read("find", "Print documents as JSON, one on each line", RunFind);
  command.ListedAs(kReading).Example("terrane find shop.orders '{\"customer\": \"c-17\"}' --limit 10");
  command.Add("--projection", &find->projection, "Fields to print, for example '{\"customer\": 1}'").Type("JSON");
  command.Add("--limit", &find->limit, 0, "Print at most this many (default: all)");
  command.Add("--skip", &find->skip, 0, "Skip this many documents first");
  const auto add_order = [&](Command& search) {
    search.Add("--sort", &find->sort, "Sort by these fields, for example '{\"total\": -1}'").Type("JSON");
    search.Add("--hint", &find->hint, "Use only this index, if it helps; $natural uses none").Type("INDEX");
  };
  add_order(command);
  command.Add("--ordered", &find->ordered, "Sort by the shard key, across all chunks");
  const auto add_reading = [&](Command& reading) {
    reading.Add("--read", &find->read,
                "linearizable: the latest data (default). local: the leader answers without checking that it still "
                "leads. follower: the nearest follower answers. nearest: the nearest replica does");
    reading
        .Add("--region", &find->regions, "With --read follower or nearest: only a replica there; eu,us tries eu first")
        .Type("NAMES");
    reading.Add("--max-staleness", &find->staleness, "With --read follower: how old the data may be (default 10s)");
    reading.Add("--relaxed", &find->relaxed, "JSON that is easy to read (default)");
    reading.Add("--canonical", &find->canonical, "JSON that keeps the type of every value");
  };
  add_reading(command);
  Command& aggregate = AddCommand(root, cli, "aggregate", "Print the results of a pipeline", find, RunAggregate);
  aggregate.ListedAs(kComputing)
      .Example(
          "terrane aggregate shop.orders '[{\"$group\": {\"_id\": \"$customer\", \"sum\": {\"$sum\": \"$total\"}}}]'");
  aggregate.Add("collection", &find->collection, kCollectionHelp).Required();
  aggregate.Add("pipeline", &find->pipeline, "An array of stages, as in MongoDB").Required();
  aggregate.Add("--allow-disk-use", &find->allow_disk_use,
                "Sort and group in temporary files of the proxy if memory is short");
  add_reading(aggregate);
  Command& explain =
      add_read("explain", "Show how a filter finds its documents: chunks, index, and what is read", RunExplain);
  explain.ListedAs(kComputing).Example("terrane explain shop.orders '{\"total\": {\"$gt\": 100}}'");
  add_order(explain);
  Command& distinct = AddCommand(root, cli, "distinct", "Print the different values of a field", find, RunDistinct);
  distinct.ListedAs(kReading).Example("terrane distinct shop.orders customer");
  distinct.Add("collection", &find->collection, kCollectionHelp).Required();
  distinct.Add("field", &find->field, "Name of the field; may have dots").Required();
  distinct.Add("filter", &find->filter, "Only of documents that match (default: of all)");
  add_read("count", "Count documents", RunCount)
      .ListedAs(kReading)
      .Example("terrane count shop.orders '{\"customer\": \"c-17\"}'");

  auto write = std::make_shared<WriteArguments>();
  Command& insert = AddCommand(root, cli, "insert", "Insert documents", write, RunInsert);
  insert.ListedAs("Insert documents; run the operations of a file")
      .Example("terrane insert shop.orders '{\"_id\": 1, \"customer\": \"c-17\"}'");
  insert.Add("collection", &write->collection, kCollectionHelp).Required();
  insert
      .Add("documents", &write->document,
           "One document, an array, or several documents: '{..} {..}'; - reads standard input")
      .Required();
  AddWriteOptions(insert, *write);

  AddChangeCommands(root, cli);
}

}  // namespace terrane::tools
