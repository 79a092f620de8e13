// terrane collection advise: how well shard keys would suit a collection.
#include <algorithm>
#include <set>

#include "absl/strings/str_format.h"
#include "cluster/workload/key_advice.h"
#include "common/runtime/process.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "tools/cli_command.h"
#include "tools/json.h"
#include "tools/query_text.h"

namespace terrane::tools {
namespace {

using document::ShardKeyPattern;

struct AdviseOptions {
  std::string name;
  std::vector<std::string> keys;
  int32_t sample = 10'000;
};

std::string Percent(double share) {
  return absl::StrFormat("%.*f %%", share > 0 && share < 0.1 ? 1 : 0, 100 * share);
}

// The present key, and the fields that the queries name most often.
std::vector<ShardKeyPattern> UsualCandidates(const v1::Collection& collection, const workload::QueryList& queries) {
  constexpr size_t kMostFields = 3;
  std::vector<ShardKeyPattern> keys = {collection.unsharded() ? ShardKeyPattern()
                                                              : PatternOf(collection).value_or(ShardKeyPattern())};
  if (collection.spread()) keys.emplace_back();
  for (const std::string& field : workload::MostComparedFields(queries, kMostFields)) {
    const auto key = ShardKeyPattern::Parse(document::Builder().Append(field, "hashed").Finish());
    if (key.ok() && std::ranges::count(keys, key->spec(), &ShardKeyPattern::spec) == 0) keys.push_back(*key);
  }
  return keys;
}

absl::StatusOr<std::vector<std::string>> SampleForKeys(client::Client& client, const AdviseOptions& options,
                                                       const std::vector<ShardKeyPattern>& keys) {
  std::set<std::string_view> fields = {"_id"};
  for (const ShardKeyPattern& key : keys) {
    for (const document::Field& field : document::Fields(key.spec()))
      fields.insert(field.name.substr(0, field.name.find('.')));
  }
  document::Builder projection;
  for (const std::string_view field : fields) projection.Append(field, 1);
  document::ArrayBuilder stages;
  stages.Add(document::Builder().Append("$sample", document::Builder().Append("size", options.sample)));
  stages.Add(document::Builder().Append("$project", projection));
  const std::unique_ptr<client::Cursor> cursor = client.Aggregate(options.name, stages.Finish());
  std::vector<std::string> sample;
  while (true) {
    TERRANE_ASSIGN_OR_RETURN(std::optional<std::string> document, cursor->Next());
    if (!document) return sample;
    sample.push_back(*std::move(document));
  }
}

std::string JudgementJson(const ShardKeyPattern& key, const workload::KeyJudgement& judged) {
  std::vector<std::string> frequent, to_all, unique;
  for (const auto& value : judged.frequent)
    frequent.push_back(JsonObject().Add("value", value.json).Add("share", value.share).Finish());
  for (const v1::QueryStatistics* query : judged.to_all) to_all.push_back(JsonString(QueryText(query->shape())));
  for (const std::string& index : judged.unique_indexes) unique.push_back(JsonString(index));
  JsonObject object;
  object.AddRaw("shard_key", document::ToRelaxedJson(key.spec())).Add("values", judged.values);
  object.AddRaw("frequent", JsonArray(frequent)).Add("missing", judged.missing).Add("refused", judged.refused);
  object.Add("newest_together", judged.newest_together).Add("calls", judged.calls).Add("one_shard", judged.one_shard);
  object.Add("few_shards", judged.few_shards).AddRaw("to_all", JsonArray(to_all));
  return object.AddRaw("unique_indexes", JsonArray(unique)).Finish();
}

void ShowJudgement(Cli& cli, const workload::KeyJudgement& judged) {
  constexpr int64_t kFewValues = 100;
  constexpr double kMostTogether = 0.5;
  cli.Line(
      StrCat("  spread    ", Plural(judged.values, "different value"),
             judged.has_all_values && judged.values < kFewValues ? "; there can be no more chunks than that" : ""));
  for (const auto& value : judged.frequent)
    cli.Line(StrCat("  hot       ", EscapeControls(value.json), " has ", Percent(value.share),
                    " of the documents, in one chunk"));
  if (judged.newest_together > kMostTogether)
    cli.Line(StrCat("  inserts   ", Percent(judged.newest_together),
                    " of the newest documents lie together, so one shard takes them"));
  if (judged.missing > 0)
    cli.Line(StrCat("  missing   ", Percent(judged.missing), " of the documents lack a field (--allow-missing-key)"));
  if (judged.refused > 0)
    cli.Line(StrCat("  refused   ", Percent(judged.refused),
                    " of the documents have a value that no key can hold, such as an array"));
  for (const std::string& index : judged.unique_indexes)
    cli.Line(StrCat("  global    the unique index ", EscapeControls(index),
                    " lacks the key, so a new value is written to two shards"));
  if (judged.calls == 0) return;
  cli.Line(StrCat("  queries   ", Percent(judged.one_shard), " reach one shard, ", Percent(judged.few_shards),
                  " a few, ", Percent(std::max(0.0, 1 - judged.one_shard - judged.few_shards - 1e-9)), " all"));
  for (const v1::QueryStatistics* query : judged.to_all)
    cli.Line(StrCat("  to all    ", Plural(query->figures().calls(), "call"), ": ", QueryText(query->shape())));
}

absl::StatusOr<int> Advise(Cli& cli, const AdviseOptions& options) {
  constexpr int32_t kLargestSample = 1'000'000;
  if (options.sample > kLargestSample) return InvalidArgument("--sample is at most ", kLargestSample);
  std::vector<ShardKeyPattern> keys;
  for (const std::string& text : options.keys) {
    TERRANE_ASSIGN_OR_RETURN(keys.emplace_back(), ParseShardKey(text));
  }
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const v1::CollectionInfo info, FindCollection(cli, *client, options.name));
  const v1::Collection& collection = info.collection();
  if (collection.options().has_view_on() || collection.options().has_capped_bytes())
    return FailedPrecondition(options.name, " is a view or capped, and so cannot be sharded");
  v1::ListQueriesRequest request;
  v1::ListQueriesResponse list;
  request.set_scope(options.name);
  TERRANE_RETURN_IF_ERROR(client->Administer(request, &list, cli.Call()));
  // An earlier run of this command is no query of the applications.
  const auto is_sample = [](const v1::QueryStatistics& query) {
    return query.shape().filter().starts_with(R"([{"$sample")");
  };
  list.mutable_queries()->erase(
      std::remove_if(list.mutable_queries()->begin(), list.mutable_queries()->end(), is_sample), list.queries().end());
  if (keys.empty()) keys = UsualCandidates(collection, list.queries());
  TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> sample, SampleForKeys(*client, options, keys));
  std::vector<std::string> objects;
  for (const ShardKeyPattern& key : keys) {
    const workload::KeyJudgement judged = workload::JudgeKey(key, collection, sample, list.queries());
    objects.push_back(JudgementJson(key, judged));
    if (cli.json) continue;
    if (objects.size() == 1)
      cli.Line(StrCat(options.name, ": a sample of ", Plural(std::ssize(sample), "document"), ", and ",
                      Plural(judged.calls, "call"), " of queries"));
    const bool is_present =
        !collection.unsharded() && key.spec() == PatternOf(collection).value_or(ShardKeyPattern()).spec();
    const char* const remark = collection.spread() ? " (it is spread by this key)" : " (the present key)";
    cli.Line(StrCat("\n", EscapeControls(document::ToRelaxedJson(key.spec())), is_present ? remark : ""));
    ShowJudgement(cli, judged);
  }
  if (cli.json)
    cli.Line(JsonObject().Add("sample", int64_t{std::ssize(sample)}).AddRaw("keys", JsonArray(objects)).Finish());
  return kExitOk;
}

}  // namespace

void AddAdviseCommand(Command& collection, Cli& cli) {
  const auto options = std::make_shared<AdviseOptions>();
  Command& command =
      AddCommand(collection, cli, "advise", "Judge shard keys by the documents and today's queries", options, Advise);
  command.Example("terrane collection advise shop.orders");
  command.Example("terrane collection advise shop.orders --shard-key '{\"customer\": \"hashed\"}'");
  command.Add("collection", &options->name, kCollectionHelp).Required();
  command.Add("--shard-key", &options->keys, "May be repeated (default: the present key, and fields that queries name)")
      .Type("JSON");
  command.Add("--sample", &options->sample, 1, "So many documents are read (default 10000)");
}

}  // namespace terrane::tools
