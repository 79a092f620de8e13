// terrane collection ...
#include <map>
#include <set>

#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "client/collection_options.h"
#include "common/base/units.h"
#include "common/runtime/process.h"
#include "document/collection_kind.h"
#include "document/shard_key_text.h"
#include "document/validator.h"
#include "tools/cli_command.h"
#include "tools/commands/collections/cli_options.h"
#include "tools/json.h"
#include "tools/table.h"

namespace terrane::tools {
namespace {

struct CreateOptions {
  std::string name;
  std::string shard_key;
  int chunks = 0;
  std::vector<std::string> split_at;
  bool unsharded = false;
  v1::CollectionOptions schema;
};
struct RenameOptions {
  std::string name;
  std::string to;
  bool replace = false;
};
struct CollectionOptions {
  std::string name;
};

// Takes over --chunks and --split-at.
template <typename Request>
absl::Status AddChunks(const CreateOptions& options, const document::ShardKeyPattern& pattern, Request* request) {
  request->set_chunks(options.chunks);
  for (const std::string& point : options.split_at) {
    absl::StatusOr<std::string> encoded = document::ReadKeyText(pattern, point);
    if (!encoded.ok()) return Annotate(encoded.status(), "--split-at");
    request->add_split_points(*std::move(encoded));
  }
  return absl::OkStatus();
}

absl::StatusOr<int> ShowCreated(Cli& cli, const v1::CreateCollectionResponse& response) {
  if (cli.json) {
    cli.Line(ToJson(response));
    return kExitOk;
  }
  const v1::Collection& collection = response.collection();
  std::set<std::string> shards;
  for (const v1::Chunk& chunk : response.chunks()) shards.insert(chunk.shard());
  if (collection.unsharded()) {
    cli.Line(StrCat(collection.name(), ": not sharded, on ", absl::StrJoin(shards, ", ")));
    return kExitOk;
  }
  TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern pattern, PatternOf(collection));
  cli.Line(StrCat(collection.name(), ": ", Plural(response.chunks_size(), "chunk"), " on ",
                  Plural(static_cast<int64_t>(shards.size()), "shard"), ", shard key ", pattern.ToString()));
  return kExitOk;
}

absl::StatusOr<int> CreateCollection(Cli& cli, const CreateOptions& options) {
  v1::ConfigureCollectionRequest configure;
  configure.set_name(options.name);
  configure.set_create(options.unsharded || options.schema.has_view_on() || options.schema.has_capped_bytes() ||
                       options.schema.has_pipeline() || options.schema.has_capped_documents());
  *configure.mutable_options() = options.schema;
  const bool has_options = options.schema.ByteSizeLong() > 0;
  if (configure.create()) {
    if (!options.shard_key.empty() || options.chunks > 0 || !options.split_at.empty()) {
      return InvalidArgument(options.unsharded ? "--unsharded" : "--view-on and --capped-bytes",
                             ": a collection that is not sharded has no --shard-key, --chunks or --split-at");
    }
    if (has_options) return Configure(cli, configure);
    v1::CreateUnshardedRequest request;
    request.set_name(options.name);
    TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
    TERRANE_ASSIGN_OR_RETURN(const v1::CreateCollectionResponse response,
                             client->CreateUnsharded(std::move(request), cli.Call()));
    return ShowCreated(cli, response);
  }
  v1::CreateCollectionRequest request;
  request.set_name(options.name);
  const bool is_in_order = options.shard_key.empty() && options.schema.has_clustered_index() && options.chunks == 0;
  TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern pattern,
                           ParseShardKey(is_in_order ? R"({"_id": 1})" : options.shard_key));
  request.set_shard_key(pattern.spec());
  TERRANE_RETURN_IF_ERROR(AddChunks(options, pattern, &request));
  // The options follow in a second request, so a mistake in them must stop the first.
  TERRANE_RETURN_IF_ERROR(Annotate(document::Collation::FromBson(options.schema.collation()).status(), "--collation"));
  if (!options.schema.validator().empty())
    TERRANE_RETURN_IF_ERROR(document::Validator::Parse(options.schema.validator(), {}).status());
  if (options.schema.has_time_series())
    TERRANE_RETURN_IF_ERROR(document::CheckTimeSeries(options.schema.time_series()));
  if (options.schema.has_expire_after_seconds() && !document::HasKind(options.schema))
    return InvalidArgument("--expire-after needs --time-field or --clustered; see also terrane index create");
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  if (document::HasKind(options.schema)) TERRANE_RETURN_IF_ERROR(client::CheckKnowsNewOptions(*client, cli.Call()));
  TERRANE_ASSIGN_OR_RETURN(const v1::CreateCollectionResponse response,
                           client->CreateCollection(std::move(request), cli.Call()));
  if (!has_options) return ShowCreated(cli, response);
  const absl::StatusOr<int> configured = Configure(cli, configure);
  return configured.ok() ? configured
                         : Annotate(configured.status(),
                                    "the collection is created, but `terrane collection set` must give it its options");
}

absl::StatusOr<int> ShardCollection(Cli& cli, const CreateOptions& options) {
  v1::ShardCollectionRequest request;
  request.set_name(options.name);
  TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern pattern,
                           ParseShardKey(options.shard_key.empty() ? R"({"_id": 1})" : options.shard_key));
  request.set_shard_key(pattern.spec());
  TERRANE_RETURN_IF_ERROR(AddChunks(options, pattern, &request));
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  const auto response = client->ShardCollection(std::move(request), cli.Call());
  if (!response.ok()) return Explain(*client, response.status(), options.name);
  return ShowCreated(cli, *response);
}

absl::StatusOr<int> RenameCollection(Cli& cli, const RenameOptions& options) {
  v1::RenameCollectionRequest request;
  request.set_name(options.name);
  request.set_to(options.to);
  request.set_replace(options.replace);
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  const auto response = client->RenameCollection(std::move(request), cli.Call());
  if (!response.ok()) return Explain(*client, response.status(), options.name);
  cli.Line(cli.json ? ToJson(*response) : StrCat(options.name, " is now ", options.to));
  return kExitOk;
}

absl::StatusOr<int> DropCollection(Cli& cli, const CollectionOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  absl::Status status = client->DropCollection(options.name, cli.Call());
  if (!status.ok()) return Explain(*client, status, options.name);
  cli.Line(cli.json ? JsonObject().Add("dropped", options.name).Finish() : options.name + " is dropped");
  return kExitOk;
}

// The prefix of figures that lack the chunks of shards which do not answer.
std::string AtLeast(const v1::CollectionInfo& info) {
  return info.unknown_chunks() > 0 ? "at least " : "";
}
// "12 documents", "at least 12 documents"; "size unknown" if no shard of the collection answers.
std::string Documents(const v1::CollectionInfo& info) {
  if (info.unknown_chunks() == info.chunks() && info.chunks() > 0) return "size unknown";
  return AtLeast(info) + Plural(info.documents(), "document");
}
std::string Bytes(const v1::CollectionInfo& info) {
  return info.unknown_chunks() == info.chunks() && info.chunks() > 0 ? "" : AtLeast(info) + FormatBytes(info.bytes());
}

std::string ShardingWords(const v1::Collection& collection, const std::string& key) {
  return collection.unsharded() ? "not sharded"
         : !collection.spread() ? key
         : document::IsKeyOfSpread(collection.shard_key())
             ? "spread by " + EscapeControls(document::DescribeSpread(collection.shard_key()))
             : "spread";
}

// "s2 does not answer"
std::string Silence(const v1::CollectionInfo& info) {
  if (info.silent_shards().empty()) return "";
  return StrCat(absl::StrJoin(info.silent_shards(), ", "),
                info.silent_shards_size() == 1 ? " does not answer" : " do not answer");
}

absl::StatusOr<int> ListCollections(Cli& cli, const CollectionOptions&) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const v1::ListCollectionsResponse list, client->ListCollections(cli.Call()));
  if (cli.json) {
    cli.Line(ToJson(list));
    return kExitOk;
  }
  if (list.collections().empty()) cli.Line("no collections. Make one: terrane collection create shop.orders");
  std::vector<std::vector<std::string>> rows;
  for (const v1::CollectionInfo& info : list.collections()) {
    TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern pattern, PatternOf(info.collection()));
    std::vector<std::string> notes = OptionWords(info.collection().options());
    if (info.collection().options().has_view_on()) {
      rows.push_back({info.collection().name(), "", "", "", "", absl::StrJoin(notes, "; ")});
      continue;
    }
    if (info.collection().state() == v1::Collection::CREATING) {
      notes.push_back("its shards have not all confirmed their chunks yet");
    }
    if (info.collection().has_resharding() && info.collection().resharding().stage() <= v1::Resharding::SWITCHING)
      notes.push_back("is being resharded");
    if (info.collection().write_gate().closed()) notes.push_back("is closed to writes");
    if (info.unknown_chunks() > 0) notes.push_back(Silence(info));
    for (std::string& word : BalancingWords(info.collection().balancing())) notes.push_back(std::move(word));
    rows.push_back({info.collection().name(), Documents(info), Bytes(info), Plural(info.chunks(), "chunk"),
                    ShardingWords(info.collection(), pattern.ToString()), absl::StrJoin(notes, "; ")});
  }
  for (const std::string& line : Table({{}, {.right = true}, {.right = true}, {.right = true}, {}, {}}, rows)) {
    cli.Line(line);
  }
  return kExitOk;
}

struct ShardShare {
  int64_t chunks = 0, documents = 0, bytes = 0;
  int64_t silent = 0;  // how many of `chunks` are missing in the sizes
};

absl::StatusOr<int> ShowCollection(Cli& cli, const CollectionOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const v1::CollectionInfo info, FindCollection(cli, *client, options.name));
  TERRANE_ASSIGN_OR_RETURN(const v1::ListChunksResponse chunks, client->ListChunks(options.name, cli.Call()));
  std::map<std::string, ShardShare> shares;
  for (const v1::ChunkInfo& chunk : chunks.chunks()) {
    ShardShare& share = shares[chunk.chunk().shard()];
    ++share.chunks;
    share.silent += !chunk.has_digest();
    share.documents += chunk.digest().documents().count();
    share.bytes += chunk.digest().documents().bytes();
  }
  if (cli.json) {
    std::vector<std::string> list;
    for (const auto& [shard, share] : shares) {
      list.push_back(JsonObject()
                         .Add("shard", shard)
                         .Add("chunks", share.chunks)
                         .Add("documents", share.documents)
                         .Add("bytes", share.bytes)
                         .Add("unknown_chunks", share.silent)
                         .Finish());
    }
    cli.Line(JsonObject().AddRaw("collection", ToJson(info)).AddRaw("shards", JsonArray(list)).Finish());
    return kExitOk;
  }
  if (info.collection().options().has_view_on()) {
    cli.Line(StrCat(options.name, ": ", absl::StrJoin(OptionWords(info.collection().options()), "; ")));
    return kExitOk;
  }
  TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern pattern, PatternOf(info.collection()));
  const std::string average =
      info.documents() > 0 ? StrCat(" (", FormatBytes(info.bytes() / info.documents()), " each)") : "";
  const std::string bytes = Bytes(info);
  cli.Line(StrCat(options.name, ": ", Documents(info), bytes.empty() ? "" : ", ", bytes, average, ", ",
                  Plural(info.chunks(), "chunk"), ", ",
                  ShardingWords(info.collection(), "shard key " + pattern.ToString()),
                  info.unknown_chunks() > 0 ? "; " + Silence(info) : ""));
  if (document::HasKind(info.collection().options()))
    cli.Line("  " + absl::StrJoin(OptionWords(info.collection().options()), "; "));
  for (const auto& [shard, share] : shares) {
    if (share.silent == share.chunks) {
      cli.Line(StrCat("  ", absl::StrFormat("%-6s", shard), " ", Plural(share.chunks, "chunk"),
                      ", size unknown: it does not answer"));
      continue;
    }
    cli.Line(StrCat("  ", absl::StrFormat("%-6s", shard), " ", Plural(share.chunks, "chunk"), ", ",
                    Plural(share.documents, "document"), ", ", FormatBytes(share.bytes),
                    share.silent > 0 ? StrCat("; no answer about ", share.silent, " of them") : ""));
  }
  return kExitOk;
}

absl::StatusOr<int> SetWriteGate(Cli& cli, const std::string& name, bool closed) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  std::vector<std::string> names;
  if (name.find('.') == std::string::npos) {
    TERRANE_ASSIGN_OR_RETURN(const v1::ListCollectionsResponse list, client->ListCollections(cli.Call()));
    for (const v1::CollectionInfo& info : list.collections()) {
      if (info.collection().name().starts_with(name + ".")) names.push_back(info.collection().name());
    }
  }
  if (names.empty()) names = {name};
  for (const std::string& one : names) {
    v1::SetWriteGateRequest request;
    request.set_name(one);
    request.mutable_gate()->set_closed(closed);
    v1::SetWriteGateResponse response;
    const absl::Status status = client->Administer(request, &response, cli.Call());
    if (!status.ok()) return Explain(*client, status, one);
    cli.Line(cli.json ? ToJson(response) : StrCat(one, closed ? " is closed to writes" : " is open for writes"));
  }
  return kExitOk;
}

void AddNamed(Command& group, Cli& cli, const std::string& name, const std::string& help,
              absl::StatusOr<int> (*run)(Cli&, const CollectionOptions&)) {
  auto options = std::make_shared<CollectionOptions>();
  AddCommand(group, cli, name, help, options, run)
      .Example(StrCat("terrane collection ", name, " shop.orders"))
      .Add("collection", &options->name, kCollectionHelp)
      .Required();
}

}  // namespace

void AddCollectionCommands(Command& root, Cli& cli) {
  Command& group = root.AddCommand("collection", "Collections: create, drop, list, rename, shard, reshard, stats");
  group.Alias("collections");
  auto create = std::make_shared<CreateOptions>();
  Command& command = AddCommand(group, cli, "create", "Create a collection", create, CreateCollection);
  command.Example("terrane collection create shop.orders --shard-key '{\"customer\": \"hashed\"}'");
  command.Example("terrane collection create shop.events --shard-key '{\"day\": 1}' --split-at '{\"day\": 100}'");
  command.Add("collection", &create->name, kCollectionHelp).Required();
  command.Add("--shard-key", &create->shard_key, kShardKeyHelp).Type("JSON");
  command.Add("--chunks", &create->chunks, 1,
              "How many chunks to begin with (default 4 for each shard if the key is hashed, else 1)");
  command.Add("--split-at", &create->split_at, "Begin a chunk at this shard key; may be repeated").Type("KEY");
  command.Add("--unsharded", &create->unsharded,
              "Keep all documents together on one shard; `collection shard` can change that later");
  AddCollectionOptions(command, &create->schema);
  AddCollectionSetCommand(group, cli);
  auto shard = std::make_shared<CreateOptions>();
  Command& sharding = AddCommand(group, cli, "shard", "Shard a collection that is not sharded", shard, ShardCollection);
  sharding.Example("terrane collection shard shop.orders");
  sharding.Example("terrane collection shard shop.carts --shard-key '{\"customer\": \"hashed\"}'");
  sharding.Add("collection", &shard->name, kCollectionHelp).Required();
  sharding
      .Add("--shard-key", &shard->shard_key,
           "As for `collection create` (default {\"_id\": 1}, the only key for a collection that has documents; for "
           "others see `collection reshard`)")
      .Type("JSON");
  sharding.Add("--chunks", &shard->chunks, 1, "How many chunks to begin with; needs an empty collection");
  sharding.Add("--split-at", &shard->split_at, "Begin a chunk at this shard key; needs an empty collection")
      .Type("KEY");
  AddSpreadCommand(group, cli);
  AddAdviseCommand(group, cli);
  AddReshardCommand(group, cli);
  AddCompactCommand(group, cli);
  auto rename = std::make_shared<RenameOptions>();
  Command& renaming = AddCommand(group, cli, "rename", "Give a collection another name", rename, RenameCollection);
  renaming.Example("terrane collection rename shop.orders shop.old_orders");
  renaming.Add("collection", &rename->name, kCollectionHelp).Required();
  renaming.Add("to", &rename->to, "The new name: DATABASE.COLLECTION").Required();
  renaming.Add("--replace", &rename->replace, "Delete a collection that has the new name");
  AddNamed(group, cli, "close", "Refuse all writes to a collection, or to those of a database",
           [](Cli& own, const CollectionOptions& options) { return SetWriteGate(own, options.name, /*closed=*/true); });
  AddNamed(
      group, cli, "open", "Take writes again after `collection close`",
      [](Cli& own, const CollectionOptions& options) { return SetWriteGate(own, options.name, /*closed=*/false); });
  AddNamed(group, cli, "drop", "Delete a collection with all its documents", DropCollection);
  AddCommand(group, cli, "list", "List the collections", std::make_shared<CollectionOptions>(), ListCollections)
      .Example("terrane collection list");
  AddNamed(group, cli, "stats", "Show how large a collection is on each shard", ShowCollection);
}

}  // namespace terrane::tools
