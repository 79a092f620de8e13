// terrane chunk list|split|move
#include <unistd.h>

#include <algorithm>
#include <map>

#include "absl/strings/ascii.h"
#include "common/base/hex.h"
#include "common/base/units.h"
#include "common/runtime/process.h"
#include "document/shard_key_text.h"
#include "tools/cli_command.h"
#include "tools/json.h"
#include "tools/move_warnings.h"
#include "tools/prompt.h"
#include "tools/table.h"

namespace terrane::tools {
namespace {

struct ChunkListOptions {
  std::string collection;
};
struct SplitOptions {
  std::string collection;
  std::string key;
  std::string at;
};

constexpr std::chrono::minutes kSplitDeadline(10);  // unless --deadline says otherwise: it reads the whole chunk
constexpr std::chrono::milliseconds kLeastPause(1);
constexpr std::chrono::milliseconds kGreatestPause(2000);  // the longest pause that a switch may cause

struct MoveOptions {
  std::string collection;
  std::string key;
  std::optional<std::string> least_key;  // hex, the old way to name the chunk
  std::string target;
  Wait wait;
  std::chrono::milliseconds max_pause{0};  // 0: not given
  std::chrono::milliseconds reversible{0};
  std::chrono::milliseconds mirror{0};
  bool yes = false;
};

// Encodes a shard key that the user has typed. `option` is named in errors.
absl::StatusOr<std::string> EncodeKey(const document::ShardKeyPattern& pattern, const std::string& text,
                                      std::string_view option) {
  absl::StatusOr<std::string> key = document::ReadKeyText(pattern, text);
  return key.ok() ? key : Annotate(key.status(), option);
}

std::string SeeChunks(const std::string& collection) {
  return StrCat("terrane chunk list ", collection, " shows the keys where chunks begin");
}

absl::StatusOr<int> ListChunks(Cli& cli, const ChunkListOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  absl::StatusOr<v1::ListChunksResponse> list = client->ListChunks(options.collection, cli.Call());
  if (!list.ok()) return Explain(*client, list.status(), options.collection);
  if (cli.json) {
    cli.Line(ToJson(*list));
    return kExitOk;
  }
  TERRANE_ASSIGN_OR_RETURN(const v1::ListCollectionsResponse collections, client->ListCollections(cli.Call()));
  std::map<uint32_t, document::ShardKeyPattern> patterns;
  for (const v1::CollectionInfo& info : collections.collections()) {
    TERRANE_ASSIGN_OR_RETURN(patterns[info.collection().id()], PatternOf(info.collection()));
  }
  std::vector<std::vector<std::string>> rows;
  for (const v1::ChunkInfo& info : list->chunks()) {
    const v1::Chunk& chunk = info.chunk();
    const std::string size = info.has_digest() ? StrCat(Plural(info.digest().documents().count(), "document"), ", ",
                                                        FormatBytes(info.digest().documents().bytes()))
                                               : "size unknown: the shard does not answer";
    rows.push_back({info.collection(), DescribeRange(chunk.range(), patterns[chunk.collection_id()]), chunk.shard(),
                    StrCat("copy ", chunk.copy_id()), StrCat("token ", chunk.token()), size,
                    chunk.migration_id() != 0 ? StrCat("in move ", chunk.migration_id())
                    : chunk.pinned()          ? "pinned"
                                              : ""});
  }
  for (const std::string& line : Table({{}, {}, {}, {}, {}, {}, {}}, rows)) cli.Line(line);
  if (list->chunks().empty()) cli.Line("no chunks");
  return kExitOk;
}

absl::StatusOr<int> SplitChunk(Cli& cli, const SplitOptions& options) {
  if (options.key.empty() == options.at.empty()) {
    return InvalidArgument(
        "give --at KEY to split there, or --key KEY to split the chunk with that key in its middle. ",
        SeeChunks(options.collection));
  }
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const v1::CollectionInfo info, FindCollection(cli, *client, options.collection));
  TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern pattern, PatternOf(info.collection()));
  v1::SplitChunkRequest request;
  request.set_collection(options.collection);
  if (!options.at.empty()) {
    TERRANE_ASSIGN_OR_RETURN(*request.mutable_at(), EncodeKey(pattern, options.at, "--at"));
    request.set_key(request.at());
  } else {
    TERRANE_ASSIGN_OR_RETURN(*request.mutable_key(), EncodeKey(pattern, options.key, "--key"));
  }
  const std::chrono::milliseconds deadline = cli.deadline.value_or(kSplitDeadline);
  const absl::StatusOr<v1::SplitChunkResponse> response =
      client->SplitChunk(std::move(request), {.deadline = deadline});
  if (absl::IsDeadlineExceeded(response.status())) {
    return absl::DeadlineExceededError(StrCat(MessageOf(response.status()), ". It had ",
                                              FormatMillis(static_cast<double>(deadline.count())),
                                              "; a longer --deadline gives it more"));
  }
  TERRANE_RETURN_IF_ERROR(response.status());
  if (cli.json) {
    cli.Line(ToJson(*response));
    return kExitOk;
  }
  cli.Line("split into");
  for (const v1::Chunk& chunk : response->chunks()) {
    cli.Line(StrCat("  ", DescribeRange(chunk.range(), pattern), " on ", chunk.shard()));
  }
  return kExitOk;
}

// Returns a key in the chunk that is to move.
absl::StatusOr<std::string> KeyOf(const MoveOptions& options, const document::ShardKeyPattern& pattern) {
  if (!options.least_key) return EncodeKey(pattern, options.key, "--key");
  const std::string& hex = *options.least_key;
  if (hex.size() % 2 != 0 ||
      !std::all_of(hex.begin(), hex.end(), [](unsigned char c) { return absl::ascii_isxdigit(c); })) {
    return InvalidArgument("--chunk: \"", hex, "\" is not hex (see range.min in terrane chunk list --json)");
  }
  return BytesOfHex(hex);
}

// A script gets the warnings, and a person also a question.
absl::Status ConfirmMove(Cli& cli, client::Client& client, const v1::Collection& collection,
                         const v1::MoveChunkRequest& request, bool confirmed) {
  // The move itself reports missing rights and a silent cluster.
  const v1::StatusResponse cluster = client.Status(cli.Call()).value_or(v1::StatusResponse());
  v1::KeyRange range;
  if (!collection.zones().empty()) {
    TERRANE_ASSIGN_OR_RETURN(const v1::ListChunksResponse list, client.ListChunks(collection.name(), cli.Call()));
    for (const v1::ChunkInfo& info : list.chunks()) {
      if (info.chunk().range().min() <= request.key()) range = info.chunk().range();
    }
  }
  const std::vector<std::string> warnings = WarningsAboutMove(cluster, collection, range, request.target());
  for (const std::string& warning : warnings) cli.Warn(warning);
  const bool asks = !confirmed && !cli.json && cli.out_is_terminal && cli.err_is_terminal && isatty(STDIN_FILENO) != 0;
  if (warnings.empty() || !asks) return absl::OkStatus();
  const std::string answer = absl::AsciiStrToLower(Ask("Move it all the same? [y/N] ").value_or(""));
  return answer == "y" || answer == "yes" ? absl::OkStatus()
                                          : FailedPrecondition("nothing was moved; --yes leaves out the question");
}

absl::StatusOr<int> MoveChunk(Cli& cli, const MoveOptions& options) {
  if (options.key.empty() && !options.least_key) {
    return InvalidArgument("--key is missing: any shard key in the chunk that is to move. ",
                           SeeChunks(options.collection));
  }
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const v1::CollectionInfo info, FindCollection(cli, *client, options.collection));
  TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern pattern, PatternOf(info.collection()));
  v1::MoveChunkRequest request;
  request.set_collection(options.collection);
  TERRANE_ASSIGN_OR_RETURN(*request.mutable_key(), KeyOf(options, pattern));
  request.set_target(options.target);
  request.set_max_pause_ms(options.max_pause.count());
  request.set_reversible_ms(options.reversible.count());
  request.set_mirror_ms(options.mirror.count());
  TERRANE_RETURN_IF_ERROR(ConfirmMove(cli, *client, info.collection(), request, options.yes));
  absl::StatusOr<v1::MoveChunkResponse> response = client->MoveChunk(std::move(request), cli.Call());
  if (!response.ok()) return Explain(*client, response.status(), options.collection, options.target);
  const v1::Migration& m = response->migration();
  if (m.reversible_ms() != options.reversible.count() || m.mirror_ms() != options.mirror.count()) {
    client->AbortMigration(m.id(), cli.Call()).IgnoreError();
    return FailedPrecondition("the cluster's version does not know --reversible and --mirror. Move ", m.id(),
                              " has begun without them, and an abort was asked for");
  }
  if (cli.json && !options.wait.wanted) {
    cli.Line(ToJson(*response));
    return kExitOk;
  }
  if (!cli.json) {
    cli.Line(StrCat("move ", m.id(), "  ", options.collection, " ", DescribeRange(m.range(), pattern), "  ", m.source(),
                    " -> ", m.target()));
  }
  if (options.wait.wanted) return WatchMove(cli, *client, m.id(), options.wait.limit);
  cli.Line(StrCat("it continues without this command. To watch it: terrane move watch ", m.id()));
  return kExitOk;
}

}  // namespace

void AddChunkCommands(Command& root, Cli& cli) {
  Command& group = root.AddCommand("chunk", "Chunks, the parts of a collection: list, split, merge, move, pin");
  group.Alias("chunks");

  auto list = std::make_shared<ChunkListOptions>();
  AddCommand(group, cli, "list", "List chunks with their keys, shards and sizes", list, ListChunks)
      .Example("terrane chunk list shop.orders")
      .Add("collection", &list->collection, "Only the chunks of this collection");

  auto split = std::make_shared<SplitOptions>();
  Command& split_command =
      AddCommand(group, cli, "split", "Split a chunk into two, which stay on the same shard", split, SplitChunk);
  split_command.Example("terrane chunk split shop.orders --at '{\"customer\": \"m\"}'");
  split_command.Example("terrane chunk split shop.orders --key hash:8");
  split_command.Add("collection", &split->collection, kCollectionHelp).Required();
  split_command.Add("--key", &split->key, "Any shard key in the chunk: split it in the middle of its documents")
      .Type("KEY");
  split_command.Add("--at", &split->at, "Split here: the shard key with which the second chunk begins").Type("KEY");

  auto move = std::make_shared<MoveOptions>();
  Command& command = AddCommand(
      group, cli, "move", "Move a chunk to another shard while applications use it, and pin it there", move, MoveChunk);
  command.Example("terrane chunk move shop.orders --key '{\"customer\": \"c-17\"}' --to s2 --wait");
  command.Example("terrane chunk move shop.orders --key hash:8 --to s2");
  command.Add("collection", &move->collection, kCollectionHelp).Required();
  command.Add("--key", &move->key, "Any shard key in the chunk").Type("KEY");
  command.Add("--to", &move->target, "Name of the shard to which it moves").Type("SHARD").Required();
  command.Add("--wait", &move->wait, "Show the move until it has ended, or for this long");
  command.Add("--yes", &move->yes, "Do not ask if the chunk leaves its zone or gets too few copies");
  command.Add("--max-pause", "DURATION",
              "How long writes to the chunk may wait while its owner changes, 1ms to 2s (default 2s)",
              [move](const std::string& value) -> absl::Status {
                TERRANE_ASSIGN_OR_RETURN(move->max_pause, ParseDuration(value));
                if (move->max_pause >= kLeastPause && move->max_pause <= kGreatestPause) return absl::OkStatus();
                return InvalidArgument("from ", kLeastPause.count(), "ms to ", kGreatestPause.count() / 1000, "s");
              });
  const auto take_hex = [move](const std::string& value) {
    move->least_key = value;
    return absl::OkStatus();
  };
  command.Add("--chunk", "HEX", "", take_hex).Hidden();
  command.Add("--reversible", &move->reversible,
              "Keep the old copy up to date for this long, for terrane move rollback");
  command.Add("--mirror", &move->mirror, "Before the switch, compare reads on both shards for this long");
  AddMergeCommands(group, cli);
}

}  // namespace terrane::tools
