// What the command groups of the CLI share; included by cli*.cc only.
//
// How commands look:
//   - `terrane THING VERB` for parts of the cluster (terrane chunk move), the verb alone for documents (terrane find).
//   - The object of a command is a positional argument, the collection first. Everything else is an option.
//   - --key names a chunk by any shard key in it, written as `terrane chunk list` prints keys.
//   - --wait [DURATION] waits for the end of what the command starts.
//   - --relaxed and --canonical on every command that prints documents; --json on every command.
//   - An old spelling stays as an Alias, which --help does not show.
//   - Every command has a help sentence and an Example. An error names the input, what is wrong with it, and what to do
//     next.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <ostream>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "client/client.h"
#include "common/base/escaped_output.h"
#include "common/base/plural.h"
#include "common/base/status.h"
#include "document/shard_key.h"
#include "tools/arguments.h"
#include "tools/local_cluster/local_cluster.h"

namespace terrane::tools {

using local_cluster::LocalCluster;
using local_cluster::ProcessInfo;
using local_cluster::ProcessState;
using local_cluster::Role;

// One command line, while it is parsed and run.
struct Cli {
  EscapedOutput& out;
  EscapedOutput& err;
  bool out_is_terminal = false;
  bool err_is_terminal = false;

  std::vector<std::string> words;  // the whole command line, for messages that say how to repeat it

  // Options of every command.
  bool json = false;
  std::string proxy;      // --proxy
  std::string directory;  // --dir
  rpc::TlsFiles tls;      // --tls-ca, --tls-certificate, --tls-key
  std::string user;       // --user
  std::string password_file;
  mutable std::optional<std::string> password;  // once it was read, so that the command asks only once
  std::optional<std::chrono::milliseconds> deadline;
  bool awaits_health = true;  // of a node at the usual address. One that waits for `terrane init` is not healthy

  // Returns a client for the cluster of --proxy; without it, that of --dir; without both, that of TERRANE_PROXY; else for
  // `terrane serve` on this machine, if it runs at its usual address.
  absl::StatusOr<std::unique_ptr<client::Client>> Connect() const;
  // The options of that client.
  absl::StatusOr<client::Options> ClientOptions() const;
  absl::StatusOr<std::unique_ptr<LocalCluster>> OpenCluster() const;  // needs --dir
  // The TLS options. Those that are missing come from the environment.
  rpc::TlsFiles Tls() const;
  // --deadline, else 10 s.
  std::chrono::milliseconds Deadline() const { return deadline.value_or(std::chrono::seconds(10)); }
  client::CallOptions Call() const { return {.deadline = Deadline()}; }

  // Prints a line of the result.
  void Line(std::string_view text) const { out << text << "\n"; }
  // Call it if the result is JSON or documents. Then `out` gets the exact bytes, unless it is a terminal.
  void BeginData() const {
    if (!out_is_terminal) out.StopEscaping();
  }
  // To standard error.
  void Warn(std::string_view text) const;
};

// Adds the options that choose the cluster: --proxy, --dir, --tls-..., --user
void AddConnectionOptions(Command& root, Cli& cli);

// Each adds its group of commands. `root` and `cli` outlive the parse and the command.
void AddServeCommand(Command& root, Cli& cli);
void AddInitCommand(Command& root, Cli& cli);
void AddNodeCommands(Command& root, Cli& cli);
void AddRegionCommands(Command& root, Cli& cli);
void AddClusterCommands(Command& root, Cli& cli);
void AddStatusCommands(Command& root, Cli& cli);
void AddDiagnoseCommand(Command& root, Cli& cli);
void AddSettingsCommands(Command& root, Cli& cli);
void AddCollectionCommands(Command& root, Cli& cli);
void AddReshardCommand(Command& collection, Cli& cli);
void AddSpreadCommand(Command& collection, Cli& cli);
void AddBalancerSetCommand(Command& group, Cli& cli);
void AddAdviseCommand(Command& collection, Cli& cli);
void AddCompactCommand(Command& collection, Cli& cli);
void AddIndexCommands(Command& root, Cli& cli);
void AddChunkCommands(Command& root, Cli& cli);
void AddVerifyCommand(Command& root, Cli& cli);
void AddWindowCommands(Command& group, Cli& cli);
void AddMoveCommands(Command& root, Cli& cli);
void AddJobCommands(Command& root, Cli& cli);
void AddShardCommands(Command& root, Cli& cli);
void AddBalancerCommands(Command& root, Cli& cli);
void AddZoneCommands(Command& root, Cli& cli);
// `chunk merge|pin|unpin` and `shard move|drain|consolidate|remove`, in their groups.
void AddMergeCommands(Command& chunk, Cli& cli);
void AddShardMoveCommand(Command& shard, Cli& cli);
void AddDrainCommands(Command& shard, Cli& cli);
// `shard restore|dismiss`, and `metadata rebuild`.
void AddLossCommands(Command& shard, Cli& cli);
void AddRebuildCommand(Command& metadata, Cli& cli);
// `shard replica ...` and `shard step-down`; `shard` is the group of AddShardCommands.
void AddReplicaCommands(Command& shard, Cli& cli);
void AddImportCommand(Command& root, Cli& cli);
void AddExportCommand(Command& root, Cli& cli);
void AddDocumentCommands(Command& root, Cli& cli);
void AddWatchCommand(Command& root, Cli& cli);
void AddStreamCommands(Command& root, Cli& cli);
void AddBulkCommand(Command& root, Cli& cli);
void AddApplyCommand(Command& root, Cli& cli);
void AddCompletionCommands(Command& root, Cli& cli);
// Adds commands that only later versions have. They are refused with an explanation.
void AddRefusedCommands(Command& root, Cli& cli);
// Nodes of the metadata service.
void AddMetadataCommands(Command& root, Cli& cli);
// Feature levels, when a new version is installed.
void AddUpgradeCommands(Command& root, Cli& cli);
void AddCertificateCommands(Command& root, Cli& cli);
void AddUserCommands(Command& root, Cli& cli);
void AddRoleCommands(Command& root, Cli& cli);
void AddOperationCommands(Command& root, Cli& cli);
void AddQueriesCommand(Command& root, Cli& cli);
// `backup` and `restore`.
void AddBackupCommands(Command& root, Cli& cli);
void AddCutoverCommands(Command& root, Cli& cli);
// `shard recover` and `metadata recover`; both groups must exist.
void AddRecoverCommands(Command& root, Cli& cli);

// For Command::ListedAs, so that the main help fits one screen.
inline constexpr char kNodesListing[] = "Run a node; found a cluster; list and retire nodes";
inline constexpr char kMovesListing[] = "Watch, pause or undo moves, and all other long work";
inline constexpr char kHealthListing[] = "Show whether it is healthy; write a bug report";
inline constexpr char kCopiesListing[] = "Copy the cluster, and bring it back";
inline constexpr char kOtherSystemsListing[] = "Move in from MongoDB or MySQL; send changes to Kafka";
inline constexpr char kRequestsListing[] = "Requests that run now; costly queries, with advice";
inline constexpr char kAccessListing[] = "Users and their roles; certificates for TLS";
inline constexpr char kServersListing[] = "Shards and metadata nodes: list, add, remove, ...";
inline constexpr char kPlacementListing[] = "Keep the shards even; place keys, and leaders";
inline constexpr char kInAndOutListing[] = "Bring documents in; write them or their changes out";
inline constexpr char kSettingsListing[] = "Settings of the cluster; finish a new version";

inline constexpr char kCollectionHelp[] = "Name of the collection: DATABASE.COLLECTION";

// Adds the command `name` below `parent`. It runs `run` and keeps `options` as long as it exists.
template <typename Options>
Command& AddCommand(Command& parent, Cli& cli, const std::string& name, const std::string& help,
                    std::shared_ptr<Options> options, absl::StatusOr<int> (*run)(Cli&, const Options&)) {
  Command& command = parent.AddCommand(name, help);
  command.Run([&cli, options, run] { return run(cli, *options); });
  return command;
}

// Converts the extended JSON of a filter or projection to BSON.
absl::StatusOr<std::string> ParseQuery(std::string_view json);

// Adds advice to an error: "no collection shop.ordrs. Did you mean shop.orders?", or the existing shards after "no
// shard s9". Returns other errors unchanged.
absl::Status Explain(client::Client& client, const absl::Status& status, std::string_view collection,
                     std::string_view shard = "");

// "spreading off", and so on. None for the defaults.
std::vector<std::string> BalancingWords(const terrane::v1::BalancingOptions& options);

// kNotFound, with advice, if there is no such collection. Of the entries of a global index, it knows only the chunks.
absl::StatusOr<terrane::v1::CollectionInfo> FindCollection(Cli& cli, client::Client& client, std::string_view name);
absl::StatusOr<document::ShardKeyPattern> PatternOf(const terrane::v1::Collection& collection);

// A chunk as a command line names it: COLLECTION --key KEY.
struct ChunkName {
  std::string collection;
  std::string key;
  void AddTo(Command& command);
};
struct NamedChunk {
  document::ShardKeyPattern pattern;
  std::string key;  // encoded
};
// The key may be missing for a collection with one chunk. With `or_last`, also for a spread one.
absl::StatusOr<NamedChunk> ResolveChunk(Cli& cli, client::Client& client, const ChunkName& name, bool or_last = false);

inline constexpr char kShardKeyHelp[] =
    "Fields that decide which shard holds a document: \"hashed\" spreads documents evenly, 1 keeps them in order "
    "(default {\"_id\": \"hashed\"})";
// Reads the value of --shard-key.
absl::StatusOr<document::ShardKeyPattern> ParseShardKey(const std::string& text);

inline constexpr char kSeparatorHelp[] = "Between the cells of a table, such as ';' or tab";
// Reads the value of --separator.
absl::StatusOr<char> ParseSeparator(const std::string& text);

// [-inf, {"k": 10}), or [hash:8, +inf) for hashed keys. --key accepts keys that are written like this.
std::string DescribeRange(const terrane::v1::KeyRange& range, const document::ShardKeyPattern& pattern);

// How long a shard without a known leader has not reported. nullopt: it has a leader, or has never reported.
std::optional<std::chrono::seconds> SilenceOf(const terrane::v1::Shard& shard);
// "no leader; last report 89 s ago"
std::string NoLeader(const terrane::v1::Shard& shard);

// Shows a move until it has ended, or until the limit of --wait. Returns the exit code, which is 1 unless the move is
// done.
absl::StatusOr<int> WatchMove(Cli& cli, client::Client& client, uint64_t id,
                              std::optional<std::chrono::milliseconds> limit);

}  // namespace terrane::tools
