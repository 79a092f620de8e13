// terrane queries: the queries of all applications by their shapes, and the indexes that they lack or leave unused.
// It also blocks shapes. That is done by options, because a database may have any name that a subcommand could have.
#include <algorithm>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"
#include "cluster/workload/blocks.h"
#include "common/base/clock.h"
#include "common/base/time_text.h"
#include "common/base/units.h"
#include "common/runtime/process.h"
#include "document/utf8.h"
#include "tools/cli_command.h"
#include "tools/json.h"
#include "tools/query_text.h"
#include "tools/table.h"

namespace terrane::tools {
namespace {

constexpr int kShownUnusedIndexes = 20;

struct QueriesOptions {
  std::string scope;
  std::string order = "time";
  int32_t limit = 10;
  bool reset = false;
  std::string block;  // this field and the next: the id of a shape, or empty
  std::string unblock;
  std::string reason;
  bool blocked = false;
};

std::string TimeSince(int64_t ms) {
  return FormatMillis(static_cast<double>(std::max<int64_t>(Clock::System()->Wall().count() - ms, 0)));
}

std::vector<std::string> CellsOfQuery(const v1::QueryStatistics& query, size_t rank) {
  const v1::QueryFigures& figures = query.figures();
  const int64_t calls = std::max<int64_t>(figures.calls(), 1);
  const double ms = static_cast<double>(figures.microseconds()) / 1000;
  const auto for_each_call = [calls](int64_t sum) { return Count((sum + calls / 2) / calls); };
  return {StrCat(rank),
          FormatMillis(ms),
          Count(figures.calls()),
          FormatMillis(ms / static_cast<double>(calls)),
          FormatMillis(query.p99_ms()),
          for_each_call(figures.keys()),
          for_each_call(figures.documents()),
          for_each_call(figures.matches()),
          EscapeControls(query.plan())};
}

void ShowQueries(Cli& cli, const v1::ListQueriesResponse& list) {
  std::vector<std::vector<std::string>> rows = {
      {"", "time", "calls", "mean", "p99", "keys", "documents", "matches", "plan"}};
  for (const v1::QueryStatistics& query : list.queries()) rows.push_back(CellsOfQuery(query, rows.size()));
  std::vector<Column> columns(rows.front().size(), {.right = true});
  columns.front().least = 2;
  columns.back().right = false;
  const std::vector<std::string> lines = Table(columns, rows);
  cli.Line(lines.front());
  for (int i = 0; i < list.queries_size(); ++i) {
    const v1::QueryStatistics& query = list.queries(i);
    const v1::QueryFigures& figures = query.figures();
    cli.Line(lines[i + 1]);
    cli.Line("    " + QueryText(query.shape()));
    // An older metadata service gives no ids.
    if (!query.id().empty()) cli.Line(StrCat("    id ", query.id(), query.blocked() ? ", blocked" : ""));
    if (!figures.applications().empty())
      cli.Line("    from " + EscapeControls(absl::StrJoin(figures.applications(), ", ")));
    if (figures.errors() > 0) cli.Line("    " + Plural(figures.errors(), "error"));
    for (const v1::IndexProposal& proposal : query.proposals()) cli.Line("    would help: " + CommandFor(proposal));
  }
}

void ShowUnusedIndexes(Cli& cli, const v1::ListQueriesResponse& list) {
  if (list.unused().empty()) return;
  cli.Line(StrCat("\nindexes that no query has used for ", TimeSince(list.unused_since_ms()), ":"));
  for (int i = 0; i < std::min(list.unused_size(), kShownUnusedIndexes); ++i)
    cli.Line(StrCat("    ", EscapeControls(list.unused(i).collection()), " ", EscapeControls(list.unused(i).name())));
  if (list.unused_size() > kShownUnusedIndexes) cli.Line("    and more; name a database, or add --json");
}

absl::Status CallAboutBlocks(Cli& cli, const google::protobuf::Message& request, google::protobuf::Message* response) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  absl::Status status = client->Administer(request, response, cli.Call());
  if (!absl::IsUnimplemented(status)) return status;
  return FailedPrecondition(
      "a process of the cluster is too old to block queries: run `terrane upgrade finish` when all processes have the "
      "new version");
}

absl::StatusOr<int> BlockShape(Cli& cli, const QueriesOptions& options) {
  TERRANE_RETURN_IF_ERROR(workload::CheckBlockReason(options.reason));
  if (!document::IsUtf8(options.reason)) return InvalidArgument("the reason is not UTF-8");
  v1::BlockQueryRequest request;
  v1::BlockQueryResponse response;
  request.set_id(options.block);
  request.set_reason(options.reason);
  TERRANE_RETURN_IF_ERROR(CallAboutBlocks(cli, request, &response));
  if (cli.json) {
    cli.Line(ToJson(response));
    return kExitOk;
  }
  cli.Line(StrCat("blocked ", options.block, ": ", QueryText(workload::ShapeOfBlock(response.block()))));
  cli.Line("requests that have begun continue; see terrane operations list");
  return kExitOk;
}

absl::StatusOr<int> UnblockShape(Cli& cli, const QueriesOptions& options) {
  v1::UnblockQueryRequest request;
  v1::UnblockQueryResponse response;
  request.set_id(options.unblock);
  TERRANE_RETURN_IF_ERROR(CallAboutBlocks(cli, request, &response));
  cli.Line(cli.json ? ToJson(response) : "unblocked " + options.unblock);
  return kExitOk;
}

absl::StatusOr<int> ListBlockedShapes(Cli& cli, const QueriesOptions& options) {
  v1::ListQueryBlocksRequest request;
  v1::ListQueryBlocksResponse list;
  request.set_scope(options.scope);
  TERRANE_RETURN_IF_ERROR(CallAboutBlocks(cli, request, &list));
  if (cli.json) {
    cli.Line(ToJson(list));
    return kExitOk;
  }
  if (list.blocks().empty())
    cli.Line(StrCat("no shape is blocked", options.scope.empty() ? "" : " in ", options.scope));
  for (const v1::QueryBlock& block : list.blocks()) {
    cli.Line(StrCat(block.id(), "  since ", UtcText(std::chrono::milliseconds(block.since_ms())),
                    block.reason().empty() ? "" : ": ", EscapeControls(block.reason())));
    cli.Line("    " + QueryText(workload::ShapeOfBlock(block)));
  }
  return kExitOk;
}

absl::StatusOr<int> ListQueries(Cli& cli, const QueriesOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  if (options.reset) {
    v1::ResetQueriesResponse response;
    TERRANE_RETURN_IF_ERROR(client->Administer(v1::ResetQueriesRequest(), &response, cli.Call()));
    cli.Line(cli.json ? ToJson(response) : "the queries are counted anew");
    return kExitOk;
  }
  v1::ListQueriesRequest request;
  v1::ListQueriesResponse list;
  v1::ListQueriesRequest::Order order = v1::ListQueriesRequest::TIME;
  v1::ListQueriesRequest::Order_Parse(absl::AsciiStrToUpper(options.order), &order);
  request.set_order(order);
  request.set_scope(options.scope);
  request.set_limit(options.limit);
  TERRANE_RETURN_IF_ERROR(client->Administer(request, &list, cli.Call()));
  if (cli.json) {
    cli.Line(ToJson(list));
    return kExitOk;
  }
  const std::string place =
      StrCat(options.scope.empty() ? "" : " in " + options.scope, " during the last ", TimeSince(list.since_ms()));
  if (list.queries().empty()) {
    cli.Line("no queries" + place);
  } else {
    cli.Line(StrCat(list.queries_size(), " of ", Plural(list.shapes(), "shape"), place,
                    "; keys, documents and matches are of one call"));
    ShowQueries(cli, list);
  }
  if (list.forgotten_calls() > 0)
    cli.Line(StrCat("left out: ", Plural(list.forgotten_calls(), "call"), " of cheap shapes that had to make room"));
  ShowUnusedIndexes(cli, list);
  return kExitOk;
}

absl::StatusOr<int> RunQueriesCommand(Cli& cli, const QueriesOptions& options) {
  const bool blocks = !options.block.empty();
  const bool unblocks = !options.unblock.empty();
  int actions = 0;
  for (const bool given : {options.reset, blocks, unblocks, options.blocked}) actions += given ? 1 : 0;
  if (actions > 1) return InvalidArgument("give only one of --reset, --block, --unblock and --blocked");
  if (options.reset && !options.scope.empty())
    return InvalidArgument("--reset is for the whole cluster; leave out ", options.scope);
  if ((blocks || unblocks) && !options.scope.empty())
    return InvalidArgument("the id names one shape with its collection; leave out ", options.scope);
  if (!blocks && !options.reason.empty()) return InvalidArgument("--reason needs --block");
  if (blocks) return BlockShape(cli, options);
  if (unblocks) return UnblockShape(cli, options);
  return options.blocked ? ListBlockedShapes(cli, options) : ListQueries(cli, options);
}

Argument::Take TakeShapeId(std::string* target) {
  return [target](const std::string& value) -> absl::Status {
    if (!target->empty()) return InvalidArgument("give one id at a time");
    *target = value;
    return workload::CheckShapeId(value);
  };
}

}  // namespace

void AddQueriesCommand(Command& root, Cli& cli) {
  const auto options = std::make_shared<QueriesOptions>();
  Command& command = AddCommand(root, cli, "queries",
                                "Show the costly queries, the indexes that would help, and unused ones; block a query",
                                options, RunQueriesCommand);
  command.ListedAs(kRequestsListing).Example("terrane queries").Example("terrane queries shop.orders --order p99");
  command.Example("terrane queries --block 6832e751c618 --reason 'scans all orders'");
  command.Add("scope", &options->scope, "A database or a collection (default: all)");
  command.Add("--order", &options->order, "By time (default), calls, p99, or read keys and documents")
      .OneOf({"time", "calls", "p99", "read"});
  command.Add("--limit", &options->limit, 0, "So many shapes (default 10); 0: all");
  command.Add("--reset", &options->reset, "Forget the queries so far");
  command.Add("--block", "ID", "Make all proxies refuse the requests of this shape", TakeShapeId(&options->block));
  command.Add("--reason", &options->reason, "With --block: a sentence for the error that clients get");
  command.Add("--unblock", "ID", "Allow this shape again", TakeShapeId(&options->unblock));
  command.Add("--blocked", &options->blocked, "List the blocked shapes");
}

}  // namespace terrane::tools
