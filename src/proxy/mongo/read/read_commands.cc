// find, getMore, killCursors, count and distinct.
#include <algorithm>

#include "document/search/meta.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/audited.h"
#include "proxy/mongo/collations.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/outages.h"
#include "proxy/mongo/read/expression_errors.h"
#include "proxy/mongo/read/find_options.h"
#include "proxy/mongo/read/local_pipeline.h"
#include "proxy/mongo/read/reading.h"
#include "proxy/mongo/read/returned_keys.h"
#include "proxy/mongo/read/tailing.h"
#include "proxy/mongo/variables.h"
#include "proxy/pipeline/distinct_pipeline.h"

namespace terrane::mongo {

Task Find(Command& command) {
  Arguments& arguments = command.arguments;
  command.ReadCollection();
  Variables variables(command.variables, &arguments);
  v1::FindRequest find;
  find.set_collection(command.collection);
  const AskedCollation collation = ReadCollation(arguments);
  find.set_filter(FilterWithErrors(command, collation.InFilter(variables.InFilter(arguments.Document("filter")))));
  find.set_projection(variables.InProjection(arguments.Document("projection")));
  ReadFindOptions(command, arguments, &find);
  if (!find.hint().empty() && find.hint() == KnownOptions(command)->clustered_index()) {
    find.clear_hint();
    find.mutable_search()->set_hint_name("_id_");
  }
  if (command.read.mode() != v1::LINEARIZABLE || command.read.whole_commits() || command.read.or_stale())
    *find.mutable_read() = command.read;
  CursorOptions options;
  options.single_batch = arguments.Flag("singleBatch");
  options.batch_size =
      arguments.Count("batchSize").value_or(options.single_batch && find.limit() > 0 ? find.limit() : kUsualFirstBatch);
  options.never_expires = arguments.Flag("noCursorTimeout");
  arguments.Ignore({"allowPartialResults", "oplogReplay"});
  const bool tails = arguments.Flag("tailable"), awaits = arguments.Flag("awaitData");
  if (!tails) ReadAllowPartialResults(command);
  if (awaits && !tails) arguments.Fail(Error(Code::kFailedToParse, "awaitData needs tailable"));
  if (tails || FirstField(find.sort()).name == document::kInsertionField) arguments.Refuse({"min", "max", "returnKey"});
  // In MongoDB too, keys come without the id of their record.
  const bool returns_keys = arguments.IsSet("returnKey") && arguments.Flag("returnKey");
  returns_keys ? arguments.Ignore({"showRecordId"}) : arguments.Refuse({"showRecordId"});
  TERRANE_CO_RETURN_IF_ERROR(arguments.Finish());
  if (tails) co_return co_await AnswerWithTail(command, find, options, awaits);
  if (!find.hint().empty() || !find.search().hint_key().empty())
    TERRANE_CO_RETURN_IF_ERROR(co_await OpenForHint(command, &find));
  if (!find.sort().empty()) TERRANE_CO_RETURN_IF_ERROR(co_await OpenForNaturalOrder(command, find.mutable_sort()));
  if (returns_keys) co_return co_await AnswerWithKeys(command, find, options);
  co_return co_await AnswerWithFind(command, find, options);
}

Task GetMore(Command& command) {
  if (command.value.type() != Type::kInt64)
    co_return Error(Code::kTypeMismatch, "getMore needs the id of a cursor, of type long");
  command.arguments.Require("collection");
  command.collection = StrCat(command.request.database, ".", command.arguments.Text("collection"));
  int64_t batch_size = command.arguments.Count("batchSize").value_or(0);
  if (batch_size == 0) batch_size = INT64_MAX;
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  co_return co_await AnswerWithMore(command, command.value.AsInt64(), batch_size);
}

absl::Status KillCursors(Command& command) {
  command.arguments.Require("cursors");
  const std::string_view ids = command.arguments.Array("cursors");
  TERRANE_RETURN_IF_ERROR(command.arguments.Finish());
  const auto owner =
      command.account().grants.Allow({access::action::kKillAnyCursor}) ? std::nullopt : std::optional(command.user());
  ArrayBuilder killed;
  ArrayBuilder not_found;
  bool has_killed_foreign = false;
  for (const Field& element : Fields(ids)) {
    const std::optional<int64_t> id = element.value.ToInt64();
    if (!id) return Error(Code::kTypeMismatch, "field 'killCursors.cursors.", element.name, "' must be of type long");
    const std::optional<Cursors::Facts> cursor = command.shared.cursors.FactsOf(*id);
    const bool is_killed = command.shared.cursors.Kill(*id, owner);
    has_killed_foreign = has_killed_foreign || (is_killed && cursor && cursor->user != command.user());
    (is_killed ? killed : not_found).Add(*id);
  }
  if (has_killed_foreign)
    EndAudited(command, BeginAudited(command, access::Effect::kEachTime), absl::OkStatus()).IgnoreError();
  command.reply.Append("cursorsKilled", killed).Append("cursorsNotFound", not_found);
  command.reply.Append("cursorsAlive", ArrayBuilder()).Append("cursorsUnknown", ArrayBuilder());
  return absl::OkStatus();
}

Task Count(Command& command) {
  Arguments& arguments = command.arguments;
  command.ReadCollection();
  v1::FindRequest find;
  const std::string filter = Variables(command.variables, &arguments).InFilter(arguments.Document("query"));
  find.set_filter(ReadCollation(arguments).InFilter(filter));
  ReadCountOptions(arguments, &find);
  const CursorOptions options{.search = ReadSearchOptions(command, arguments)};
  arguments.Ignore({"fields"});
  TERRANE_CO_RETURN_IF_ERROR(arguments.Finish());
  // A $match takes $near only in this form.
  if (SortsByDistance(find.filter())) find.set_filter(document::WantingMeta(find.filter()));
  const std::string pipeline = WithCollation(AskedCollation::OfFilter(find.filter()), StagesOfCount(find));
  Documents results;
  TERRANE_CO_RETURN_IF_ERROR(co_await ReadAll(command, pipeline, options, &results));
  const int64_t count = results.empty() ? 0 : FirstField(results.front()).value.ToInt64().value_or(0);
  command.reply.Append("n", Narrow(count));
  co_return absl::OkStatus();
}

Task Distinct(Command& command) {
  Arguments& arguments = command.arguments;
  command.ReadCollection();
  arguments.Require("key");
  const std::string filter = Variables(command.variables, &arguments).InFilter(arguments.Document("query"));
  const absl::StatusOr<std::string> pipeline = proxy::DistinctPipeline(arguments.Text("key"), filter);
  arguments.Fail(pipeline.status());
  CursorOptions options{.search = ReadSearchOptions(command, arguments)};
  options.search.set_distinct(std::string(arguments.Text("key")));
  const AskedCollation collation = ReadCollation(arguments);
  TERRANE_CO_RETURN_IF_ERROR(arguments.Finish());
  const std::string stages = WithCollation(collation, *pipeline);
  Documents results;
  TERRANE_CO_RETURN_IF_ERROR(co_await ReadAll(command, stages, options, &results));
  ArrayBuilder values;
  for (const std::string& result : results) values.Add(FirstField(result).value);
  command.reply.Append("values", values);
  if (command.snapshot_time) command.reply.Append("atClusterTime", SnapshotTimeOf(command));
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
