// terrane collection spread, and terrane balancer set
#include <thread>

#include "absl/strings/str_join.h"
#include "common/base/polling.h"
#include "common/runtime/process.h"
#include "document/builder.h"
#include "document/shard_key.h"
#include "terrane/v1/placement.pb.h"
#include "tools/cli_command.h"
#include "tools/commands/collections/cli_reshard.h"
#include "tools/json.h"
#include "tools/query_text.h"

namespace terrane::tools {
namespace {

struct SpreadOptions {
  std::string name;
  std::string field;
  bool by_ranges = false;
  bool dry_run = false;
  bool background = false;
};
struct BalancerSetOptions {
  std::string name;
  std::string enabled;  // this field and the next two: "on", "off", or empty
  std::string spread;
  std::string merge;
  int chunk_mb = -1;
};

// A misspelt field would put all documents on one hash, after a copy of them all.
absl::Status CheckDocumentsHave(client::Client& client, const SpreadOptions& options) {
  using document::Builder;
  constexpr int kSampled = 1000, kFewestSampled = 20;
  const std::string type = Builder().Append("_id", Builder().Append("$type", "$" + options.field)).Finish();
  const auto cursor =
      client.Aggregate(options.name, document::ArrayBuilder()
                                         .Add(Builder().Append("$sample", Builder().Append("size", kSampled)))
                                         .Add(Builder().AppendDocument("$project", type))
                                         .Finish());
  int sampled = 0;
  for (auto next = cursor->Next(); next.ok() && *next; next = cursor->Next(), ++sampled) {
    if (document::FindDirect(**next, "_id").value_or(document::ValueView()).AsString() != "missing")
      return absl::OkStatus();
  }
  if (sampled < kFewestSampled) return absl::OkStatus();
  return InvalidArgument("--by: none of ", sampled, " sampled documents has the field '", EscapeControls(options.field),
                         "'");
}

absl::StatusOr<int> SpreadCollection(Cli& cli, const SpreadOptions& options) {
  if (options.by_ranges && !options.field.empty()) return InvalidArgument("give only one of --by and --by-ranges");
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  if (!options.field.empty()) TERRANE_RETURN_IF_ERROR(CheckDocumentsHave(*client, options));
  v1::SpreadCollectionRequest request;
  request.set_field(options.field);
  request.set_by_ranges(options.by_ranges);
  request.set_collection(options.name);
  request.set_dry_run(options.dry_run);
  v1::SpreadCollectionResponse response;
  TERRANE_RETURN_IF_ERROR(Explain(*client, client->Administer(request, &response, cli.Call()), options.name));
  const v1::Collection& collection = response.collection();
  // An older metadata service ignores the field.
  if (!options.field.empty() && !response.reshards() && !document::IsKeyOfSpread(collection.shard_key()))
    return FailedPrecondition("--by needs `terrane upgrade finish`");
  if (!cli.json) {
    const bool has_key = collection.spread() && !response.reshards();
    const std::string key = !response.reshards()    ? document::DescribeSpread(collection.shard_key())
                            : options.field.empty() ? "ranges of _id"
                                                    : "the hash of " + options.field;
    cli.Line(StrCat(options.name,
                    has_key           ? " is"
                    : options.dry_run ? " would be"
                                      : " will be",
                    " spread by ", EscapeControls(key)));
    for (const std::string& cost : response.costs()) cli.Line("  " + EscapeControls(cost));
    if (response.waits_for_indexes() && !response.reshards()) cli.Line("its unique indexes are becoming global");
    cli.out.flush();
  }
  if (options.background && cli.json) cli.Line(ToJson(response));
  if (options.background) return kExitOk;
  if (response.reshards() && !options.dry_run)
    return AwaitResharding(cli, *client, options.name, collection.resharding());
  request.set_dry_run(true);
  const auto began = std::chrono::steady_clock::now();
  while (!options.dry_run && response.waits_for_indexes()) {
    std::this_thread::sleep_for(PauseBetweenLooks(std::chrono::steady_clock::now() - began));
    TERRANE_RETURN_IF_ERROR(client->Administer(request, &response, cli.Call()));
  }
  if (cli.json) cli.Line(ToJson(response));
  if (!cli.json && !options.dry_run && !document::IsKeyOfSpread(collection.shard_key()))
    cli.Line("its chunks can be split and moved now");
  return kExitOk;
}

absl::StatusOr<int> SetBalancing(Cli& cli, const BalancerSetOptions& options) {
  v1::ConfigureBalancingRequest request;
  request.set_collection(options.name);
  v1::BalancingOptions& wanted = *request.mutable_options();
  if (!options.enabled.empty()) wanted.set_off(options.enabled == "off");
  if (!options.spread.empty()) wanted.set_never_spread(options.spread == "off");
  if (!options.merge.empty()) wanted.set_never_merge(options.merge == "off");
  if (options.chunk_mb >= 0) wanted.set_chunk_bytes(int64_t{options.chunk_mb} * 1'000'000);
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  v1::ConfigureBalancingResponse response;
  TERRANE_RETURN_IF_ERROR(Explain(*client, client->Administer(request, &response, cli.Call()), options.name));
  if (wanted.never_spread() && response.collection().spread())
    cli.Warn(StrCat("it is spread already. To take that back: terrane collection unshard ", ShellWord(options.name)));
  const std::vector<std::string> words = BalancingWords(response.collection().balancing());
  cli.Line(cli.json ? ToJson(response)
                    : StrCat(options.name, ": ",
                             words.empty() ? "balanced as the settings say" : absl::StrJoin(words, "; ")));
  return kExitOk;
}

}  // namespace

std::vector<std::string> BalancingWords(const v1::BalancingOptions& options) {
  std::vector<std::string> words;
  if (options.off()) words.emplace_back("balancer off");
  if (options.never_spread()) words.emplace_back("spreading off");
  if (options.never_merge()) words.emplace_back("merging off");
  if (options.chunk_bytes() > 0) words.push_back("chunks up to " + FormatBytes(options.chunk_bytes()));
  return words;
}

void AddSpreadCommand(Command& collection, Cli& cli) {
  const auto options = std::make_shared<SpreadOptions>();
  Command& command =
      AddCommand(collection, cli, "spread", "Let an unsharded collection use all shards", options, SpreadCollection);
  command.Example("terrane collection spread app.users --dry-run");
  command.Example("terrane collection spread app.orders --by user");
  command.Add("collection", &options->name, kCollectionHelp).Required();
  command.Add("--by", "FIELD", "Copy it to chunks by the hash of this field, which may be _id",
              [options](const std::string& field) {
                options->field = field;
                return document::ShardKeyPattern::OfSpread(field).status();
              });
  command.Add("--by-ranges", &options->by_ranges, "Copy a collection that is spread by a hash back to ranges of _id");
  command.Add("--dry-run", &options->dry_run, "Only show what it would cost today's requests");
  command.Add("--background", &options->background, "Do not wait until it is spread");
}

void AddBalancerSetCommand(Command& group, Cli& cli) {
  const auto options = std::make_shared<BalancerSetOptions>();
  Command& command = AddCommand(group, cli, "set", "Set what it may do with one collection", options, SetBalancing);
  command.Example("terrane balancer set app.users --spread off");
  command.Add("collection", &options->name, kCollectionHelp).Required();
  command.Add("--enabled", &options->enabled, "on or off; off: its chunks move only by hand or for a drain")
      .OneOf({"on", "off"});
  command.Add("--spread", &options->spread, "on or off: whether it may spread it").OneOf({"on", "off"});
  command.Add("--merge", &options->merge, "on or off: whether it may merge small chunks").OneOf({"on", "off"});
  command.Add("--chunk-mb", &options->chunk_mb, 0, "Larger chunks are split; 0: as the setting balancer.chunk_mb");
}

}  // namespace terrane::tools
