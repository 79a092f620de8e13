// terrane index create|drop|list
#include <algorithm>
#include <map>
#include <optional>
#include <thread>

#include "absl/strings/str_join.h"
#include "common/base/progress.h"
#include "common/base/units.h"
#include "common/runtime/process.h"
#include "document/extended_json.h"
#include "terrane/v1/workload.pb.h"
#include "tools/cli_command.h"
#include "tools/commands/collections/cli_options.h"
#include "tools/interrupt.h"
#include "tools/json.h"
#include "tools/table.h"

namespace terrane::tools {
namespace {

constexpr std::chrono::milliseconds kBetweenIndexLooks{100};

struct IndexOptions {
  std::string collection;
  std::string key;
  std::string name;
  std::string filter;
  std::string collation;
  std::string wildcard_projection;
  std::string search_options;
  std::optional<std::chrono::milliseconds> expire_after;
  bool unique = false;
  bool sparse = false;
  bool hidden = false;
  bool background = false;
};

absl::StatusOr<v1::IndexInfo> FindIndex(Cli& cli, client::Client& client, const std::string& collection,
                                        const std::string& name) {
  TERRANE_ASSIGN_OR_RETURN(const v1::ListIndexesResponse list, client.ListIndexes(collection, cli.Call()));
  const auto found =
      std::ranges::find(list.indexes(), name, [](const v1::IndexInfo& info) { return info.index().name(); });
  if (found == list.indexes().end()) return NotFound(collection, " has no index ", name, " any more");
  return *found;
}

std::string ProgressOfBuild(const v1::IndexInfo& info) {
  return StrCat(
      info.documents_added(), " of ", Plural(info.documents(), "document"),
      info.left_ms() > 0 ? StrCat(", about ", FormatMillis(static_cast<double>(info.left_ms())), " left") : "",
      info.waiting().empty() ? "" : "; " + info.waiting());
}

std::string BuildText(const v1::IndexInfo& info) {
  const double share =
      info.documents() > 0 ? static_cast<double>(info.documents_added()) / static_cast<double>(info.documents()) : 0;
  return StrCat(info.index().name(), "  ", ProgressBar(share), "  ", ProgressOfBuild(info));
}

// Shows the build until it has ended.
absl::StatusOr<int> WatchBuild(Cli& cli, client::Client& client, const std::string& collection,
                               const std::string& name) {
  ProgressLine progress(cli.err, cli.err_is_terminal, !cli.json);
  const InterruptWatch watch;
  while (true) {
    TERRANE_ASSIGN_OR_RETURN(const v1::IndexInfo info, FindIndex(cli, client, collection, name));
    if (info.index().state() == v1::Index::FAILED) {
      return FailedPrecondition("index ", name, " could not be built: ", info.index().problem(),
                                ". Drop it, remove the cause, and create it again");
    }
    if (info.index().state() == v1::Index::READY) {
      cli.Line(cli.json ? ToJson(info) : StrCat("index ", name, " of ", collection, " is ready"));
      return kExitOk;
    }
    if (info.documents() > 0) progress.Update(BuildText(info));
    if (Interrupted() != 0) {
      return absl::CancelledError(
          StrCat("interrupted; the shards continue to build the index. To look: terrane index list ", collection));
    }
    std::this_thread::sleep_for(kBetweenIndexLooks);
  }
}

absl::StatusOr<int> CreateIndex(Cli& cli, const IndexOptions& options) {
  v1::CreateIndexRequest request;
  request.set_collection(options.collection);
  v1::Index* index = request.mutable_index();
  index->set_name(options.name);
  absl::StatusOr<std::string> key = ParseQuery(options.key);
  if (!key.ok()) return Annotate(key.status(), "key");
  index->set_key(*std::move(key));
  TERRANE_ASSIGN_OR_RETURN(*index->mutable_filter(), ParseOption("--filter", options.filter));
  TERRANE_ASSIGN_OR_RETURN(*index->mutable_collation(), ParseOption("--collation", options.collation));
  TERRANE_ASSIGN_OR_RETURN(*index->mutable_wildcard_projection(),
                           ParseOption("--wildcard-projection", options.wildcard_projection));
  TERRANE_ASSIGN_OR_RETURN(*index->mutable_search_options(), ParseOption("--search-options", options.search_options));
  index->set_unique(options.unique);
  index->set_sparse(options.sparse);
  index->set_hidden(options.hidden);
  if (options.expire_after) {
    // Rounded up, so that nothing expires early.
    index->set_expire_after_seconds(std::chrono::ceil<std::chrono::seconds>(*options.expire_after).count());
  }
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  const auto response = client->CreateIndex(std::move(request), cli.Call());
  if (!response.ok()) return Explain(*client, response.status(), options.collection);
  if (!options.background && response->index().state() == v1::Index::FAILED) {
    return FailedPrecondition("index ", response->index().name(),
                              " could not be built earlier, and was not tried again: ", response->index().problem(),
                              ". Drop it, and create it again");
  }
  if (!options.background) return WatchBuild(cli, *client, options.collection, response->index().name());
  cli.Line(cli.json ? ToJson(*response)
                    : StrCat("index ", response->index().name(), " is being built. To look: terrane index list ",
                             options.collection));
  return kExitOk;
}

absl::StatusOr<int> DropIndex(Cli& cli, const IndexOptions& options) {
  v1::DropIndexRequest request;
  request.set_collection(options.collection);
  request.set_name(options.name);
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  const absl::Status status = client->DropIndex(std::move(request), cli.Call());
  if (!status.ok()) return Explain(*client, status, options.collection);
  cli.Line(cli.json ? JsonObject().Add("dropped", options.name).Finish()
                    : StrCat("index ", options.name, " of ", options.collection, " is dropped"));
  return kExitOk;
}

std::string OptionsText(const v1::Index& index) {
  std::vector<std::string> words;
  if (index.unique()) words.push_back("unique");
  if (index.prepare_unique()) words.push_back("refuses new duplicates");
  if (index.has_global())
    words.emplace_back(index.global().stage() == v1::GlobalIndex::READY ? "global" : "becomes global");
  if (index.sparse()) words.push_back("sparse");
  if (index.hidden()) words.push_back("hidden");
  if (!index.filter().empty()) words.push_back("for " + document::ToRelaxedJson(index.filter()));
  if (!index.collation().empty()) words.push_back(CollationText(index.collation()));
  if (!index.wildcard_projection().empty())
    words.push_back("of " + document::ToRelaxedJson(index.wildcard_projection()));
  for (const document::Field& option : document::Fields(index.search_options())) {
    if (!option.name.ends_with("Version"))
      words.push_back(StrCat(option.name, " ", document::ToRelaxedJson(option.value)));
  }
  if (index.has_expire_after_seconds()) words.push_back(StrCat("expires after ", index.expire_after_seconds(), " s"));
  return absl::StrJoin(words, ", ");
}

std::string StateOfIndex(const v1::IndexInfo& info) {
  switch (info.index().state()) {
    case v1::Index::READY:
      return "ready";
    case v1::Index::FAILED:
      return "failed: " + info.index().problem();
    default:
      return "is being built: " + ProgressOfBuild(info);
  }
}

// "1.2 MB, 17 uses", by the ids of the indexes. It lacks what the user may not see, or the servers do not tell.
std::map<uint32_t, std::string> CostsOfIndexes(Cli& cli, client::Client& client, const std::string& collection,
                                               const v1::ListIndexesResponse& list) {
  const v1::ListChunksResponse chunks = client.ListChunks(collection, cli.Call()).value_or(v1::ListChunksResponse());
  v1::ListIndexUsesRequest request;
  v1::ListIndexUsesResponse used;
  request.set_collection(collection);
  const bool knows_uses = client.Administer(request, &used, cli.Call()).ok();
  std::map<uint32_t, std::string> texts;
  for (const v1::IndexInfo& info : list.indexes()) {
    const uint32_t id = info.index().id();
    int64_t bytes = 0;
    for (const auto& [shard, use] : chunks.disk_use()) bytes += use.by_index().contains(id) ? use.by_index().at(id) : 0;
    const auto uses = std::ranges::find(used.uses(), id, &v1::IndexUses::index_id);
    if (bytes > 0) texts[id] = FormatBytes(bytes) + (knows_uses ? ", " : "");
    if (knows_uses) texts[id] += Plural(uses == used.uses().end() ? 0 : uses->uses(), "use");
  }
  return texts;
}

absl::StatusOr<int> ListIndexes(Cli& cli, const IndexOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  const auto list = client->ListIndexes(options.collection, cli.Call());
  if (!list.ok()) return Explain(*client, list.status(), options.collection);
  if (cli.json) {
    cli.Line(ToJson(*list));
    return kExitOk;
  }
  if (list->indexes().empty()) {
    cli.Line(StrCat("no indexes. Make one: terrane index create ", options.collection, " '{\"FIELD\": 1}'"));
  }
  std::vector<std::vector<std::string>> rows;
  std::map<uint32_t, std::string> costs = CostsOfIndexes(cli, *client, options.collection, *list);
  for (const v1::IndexInfo& info : list->indexes()) {
    rows.push_back({info.index().name(), document::ToRelaxedJson(info.index().key()), OptionsText(info.index()),
                    StateOfIndex(info), info.index().state() == v1::Index::READY ? costs[info.index().id()] : ""});
  }
  for (const std::string& line : Table({{}, {}, {}, {}, {}}, rows)) cli.Line(line);
  return kExitOk;
}

}  // namespace

void AddIndexCommands(Command& root, Cli& cli) {
  Command& group = root.AddCommand("index", "Indexes of a collection: create, drop, list");
  group.Alias("indexes");
  auto create = std::make_shared<IndexOptions>();
  Command& command =
      AddCommand(group, cli, "create", "Create an index and wait until it is built", create, CreateIndex);
  command.Example("terrane index create shop.orders '{\"customer\": 1, \"total\": -1}'");
  command.Example("terrane index create shop.sessions '{\"seen\": 1}' --expire-after 1h");
  command.Add("collection", &create->collection, kCollectionHelp).Required();
  command
      .Add("key", &create->key,
           "The fields, each with 1 (ascending), -1 (descending), \"hashed\", \"text\", \"2dsphere\" or \"2d\"; "
           "\"$**\" means all")
      .Required();
  command.Add("--name", &create->name, "Name of the index (default customer_1_total_-1)");
  command.Add("--unique", &create->unique, "Refuse documents with values that another one has");
  command.Add("--sparse", &create->sparse, "Leave out documents that have none of the fields");
  command.Add("--filter", &create->filter, "Leave out documents that do not match this filter").Type("JSON");
  command.Add("--collation", &create->collation, "How texts compare (default: as in the collection)").Type("JSON");
  command.Add("--wildcard-projection", &create->wildcard_projection, "The fields that \"$**\" means, or leaves out")
      .Type("JSON");
  command
      .Add("--search-options", &create->search_options,
           "For text: weights, default_language, language_override. For 2d: min, max")
      .Type("JSON");
  command.Add("--expire-after", &create->expire_after,
              "Delete documents when the date in the field is this long ago, within some seconds");
  command.Add("--hidden", &create->hidden, "Maintain the index, but do not use it for queries");
  command.Add("--background", &create->background, "Do not wait until the index is built");
  AddIndexSetCommand(group, cli);
  auto drop = std::make_shared<IndexOptions>();
  Command& dropping = AddCommand(group, cli, "drop", "Drop an index", drop, DropIndex);
  dropping.Example("terrane index drop shop.orders customer_1_total_-1");
  dropping.Add("collection", &drop->collection, kCollectionHelp).Required();
  dropping.Add("name", &drop->name, "Name of the index: terrane index list").Required();
  auto list = std::make_shared<IndexOptions>();
  AddCommand(group, cli, "list", "List the indexes of a collection: sizes, uses, builds", list, ListIndexes)
      .Example("terrane index list shop.orders")
      .Add("collection", &list->collection, kCollectionHelp)
      .Required();
}

}  // namespace terrane::tools
