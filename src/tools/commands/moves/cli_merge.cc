// terrane chunk merge|pin|unpin
#include <thread>

#include "common/base/progress.h"
#include "common/runtime/process.h"
#include "terrane/v1/placement.pb.h"
#include "tools/cli_command.h"
#include "tools/interrupt.h"
#include "tools/json.h"
#include "tools/migration_text.h"

namespace terrane::tools {
namespace {

struct MergeOptions {
  ChunkName chunk;
  bool detach = false;
};
struct PinOptions {
  ChunkName chunk;
  bool pinned = false;
};

absl::Status AwaitHalves(Cli& cli, client::Client& client, const v1::Migration& first) {
  constexpr std::chrono::milliseconds kBetweenMergeLooks(50);
  ProgressLine progress(cli.err, cli.err_is_terminal, !cli.json);
  const InterruptWatch watch;
  for (const uint64_t id : {first.id(), first.partner()}) {
    for (;; std::this_thread::sleep_for(kBetweenMergeLooks)) {
      if (Interrupted() != 0) return absl::CancelledError("interrupted; the merge continues (terrane move list)");
      TERRANE_ASSIGN_OR_RETURN(const v1::ShowMigrationResponse shown, client.ShowMigration(id, cli.Call()));
      if (shown.migration().stage() == v1::Migration::DONE) break;
      if (HasEnded(shown.migration()))
        return Aborted("the chunks are not merged: move ", id, " was aborted: ", shown.migration().reason());
      progress.Update(ProgressText(shown));
    }
  }
  progress.Erase();
  return absl::OkStatus();
}

absl::StatusOr<int> MergeChunks(Cli& cli, const MergeOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const NamedChunk named, ResolveChunk(cli, *client, options.chunk));
  v1::MergeChunksRequest request;
  request.set_collection(options.chunk.collection);
  request.set_key(named.key);
  v1::MergeChunksResponse response;
  TERRANE_RETURN_IF_ERROR(client->Administer(request, &response, cli.Call()));
  const v1::Migration& first = response.migration();
  if (response.has_migration() && options.detach) {
    cli.Line(cli.json ? ToJson(response)
                      : StrCat("moves ", first.id(), " and ", first.partner(), " bring both chunks into one copy on ",
                               first.target(), ". To see them: terrane move list"));
    return kExitOk;
  }
  if (response.has_migration()) {
    TERRANE_RETURN_IF_ERROR(AwaitHalves(cli, *client, first));
    TERRANE_ASSIGN_OR_RETURN(const v1::ShowMigrationResponse ended, client->ShowMigration(first.id(), cli.Call()));
    *response.mutable_migration() = ended.migration();
    TERRANE_ASSIGN_OR_RETURN(const auto list, client->ListChunks(options.chunk.collection, cli.Call()));
    for (const v1::ChunkInfo& info : list.chunks()) {
      if (info.chunk().range().min() <= named.key) *response.mutable_chunk() = info.chunk();
    }
  }
  cli.Line(cli.json ? ToJson(response)
                    : StrCat("merged into ", DescribeRange(response.chunk().range(), named.pattern), " on ",
                             response.chunk().shard()));
  return kExitOk;
}

absl::StatusOr<int> PinChunk(Cli& cli, const PinOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const NamedChunk named, ResolveChunk(cli, *client, options.chunk));
  v1::PinChunkRequest request;
  request.set_collection(options.chunk.collection);
  request.set_key(named.key);
  request.set_pinned(options.pinned);
  v1::PinChunkResponse response;
  TERRANE_RETURN_IF_ERROR(client->Administer(request, &response, cli.Call()));
  cli.Line(cli.json ? ToJson(response)
                    : StrCat(DescribeRange(response.chunk().range(), named.pattern),
                             options.pinned ? " is pinned to " : " is not pinned; the balancer may move it from ",
                             response.chunk().shard()));
  return kExitOk;
}

}  // namespace

void AddMergeCommands(Command& chunk, Cli& cli) {
  const auto merge = std::make_shared<MergeOptions>();
  Command& command = AddCommand(chunk, cli, "merge", "Merge a chunk with the next one", merge, MergeChunks);
  merge->chunk.AddTo(command.Example("terrane chunk merge shop.orders --key hash:8"));
  command.Add("--detach", &merge->detach, "If the merge needs moves, do not wait for them");
  for (const bool pinned : {true, false}) {
    const auto pin = std::make_shared<PinOptions>(PinOptions{.pinned = pinned});
    const std::string name = pinned ? "pin" : "unpin";
    pin->chunk.AddTo(
        AddCommand(chunk, cli, name,
                   pinned ? "Keep the balancer from moving a chunk" : "Let the balancer move a chunk again", pin,
                   PinChunk)
            .Example(StrCat("terrane chunk ", name, " shop.orders --key hash:8")));
  }
}

}  // namespace terrane::tools
