// terrane collection reshard, and unshard
#include "tools/commands/collections/cli_reshard.h"

#include <thread>

#include "common/base/progress.h"
#include "common/base/units.h"
#include "common/runtime/process.h"
#include "document/shard_key_text.h"
#include "tools/cli_command.h"
#include "tools/interrupt.h"
#include "tools/json.h"

namespace terrane::tools {
namespace {

constexpr std::chrono::milliseconds kBetweenReshardLooks(100);
constexpr std::chrono::milliseconds kLongestReshardPause(2000);

struct ReshardOptions {
  std::string name;
  std::string shard_key;
  int chunks = 0;
  std::vector<std::string> split_at;
  std::optional<std::chrono::milliseconds> max_pause;
  std::optional<std::chrono::milliseconds> keep_old;
  std::string to;
  bool unshard = false;
  bool refine = false;
  bool redistribute = false;
  bool background = false;
  bool allow_missing_key = false;
  bool stop = false;
  bool resume = false;
  bool cancel = false;
  bool finish = false;
};

std::string ShardKeyText(const std::string& bson) {
  const absl::StatusOr<document::ShardKeyPattern> pattern = document::ShardKeyPattern::Parse(bson);
  return pattern.ok() ? pattern->ToString() : "?";
}

std::string ReshardGoalText(const v1::Resharding& record) {
  if (record.kind() == v1::SPREAD) return EscapeControls(document::DescribeSpread(record.new_key()));
  return record.kind() == v1::UNSHARD ? "one shard" : ShardKeyText(record.new_key());
}

std::string ReshardStageText(const v1::Resharding& record) {
  const v1::ReshardingProgress& progress = record.progress();
  switch (record.stage()) {
    case v1::Resharding::PREPARING:
      return "choosing the new chunks";
    case v1::Resharding::CREATING:
      return "creating the new chunks";
    case v1::Resharding::COPYING:
      if (!progress.has_retries()) return "copying the records of recent writes";
      return StrCat("copying: ", progress.documents(), " of about ", Plural(progress.documents_total(), "document"),
                    ", ", FormatBytes(progress.bytes()));
    case v1::Resharding::CATCHING_UP:
      return StrCat("catching up: ", Plural(progress.changes(), "change"),
                    record.reason().empty() ? "" : "; the last switch was given up: " + record.reason());
    case v1::Resharding::SWITCHING:
      return "switching";
    default:
      return "cancelling";
  }
}

std::string ReshardProgressText(const std::string& name, const v1::ReshardingStatus& status) {
  const v1::Resharding& record = status.resharding();
  return StrCat(name, " to ", ReshardGoalText(record), ": ", record.stopped() ? "stopped while " : "",
                record.stage() == v1::Resharding::SWITCHED ? "switched" : ReshardStageText(record),
                status.waiting().empty() ? "" : "; waits: " + status.waiting());
}

bool ReshardingHasEnded(const v1::Resharding& record) {
  return record.stage() == v1::Resharding::KEEPING_OLD || record.stage() == v1::Resharding::DONE ||
         record.stage() == v1::Resharding::CANCELLED;
}

void PrintResharding(Cli& cli, const std::string& name, const v1::ReshardingStatus& status) {
  if (cli.json) return cli.Line(ToJson(status));
  if (!status.has_resharding()) return cli.Line(StrCat(name, " has not been resharded. To begin, add --shard-key KEY"));
  const v1::Resharding& record = status.resharding();
  if (!ReshardingHasEnded(record)) {
    cli.Line(ReshardProgressText(name, status));
    if (record.stopped()) cli.Line(StrCat("To continue: terrane collection reshard ", name, " --resume"));
    return;
  }
  if (record.stage() == v1::Resharding::CANCELLED)
    return cli.Line(StrCat(name, " was not resharded to ", ReshardGoalText(record), ": ", record.reason()));
  cli.Line(record.kind() == v1::UNSHARD  ? StrCat(name, " is unsharded")
           : record.kind() == v1::SPREAD ? StrCat(name, " is spread by ", ReshardGoalText(record))
                                         : StrCat(name, " has the shard key ", ShardKeyText(record.new_key())));
  cli.Line(StrCat("  ", Plural(record.proof().count(), "document"), ", ", FormatBytes(record.proof().bytes()),
                  "; digests equal at the switch; requests held about ", FormatMillis(record.pause_ms())));
  if (record.stage() == v1::Resharding::KEEPING_OLD) {
    cli.Line(StrCat("  The old documents stay for ", FormatMillis(static_cast<double>(record.keep_old_ms())),
                    " after the switch, for open cursors. To remove them now: terrane collection reshard ", name,
                    " --finish"));
  }
}

// Shows the resharding until it has ended or is stopped. The exit code is 0 if it has ended as wanted.
absl::StatusOr<int> WatchResharding(Cli& cli, client::Client& client, const ReshardOptions& options,
                                    v1::ReshardingStatus status) {
  const uint64_t id = status.resharding().id();
  const std::string continues = StrCat("it continues. To look: terrane collection reshard ", options.name);
  v1::ShowReshardingRequest request;
  request.set_name(options.name);
  ProgressLine progress(cli.err, cli.err_is_terminal, !cli.json);
  const InterruptWatch watch;
  while (!ReshardingHasEnded(status.resharding()) && !status.resharding().stopped()) {
    progress.Update(ReshardProgressText(options.name, status));
    if (Interrupted() != 0) return absl::CancelledError(StrCat("interrupted; ", continues));
    std::this_thread::sleep_for(kBetweenReshardLooks);
    const absl::Status shown = client.Administer(request, &status, cli.Call());
    if (absl::IsNotFound(shown)) return Aborted(options.name, " was dropped meanwhile");
    if (!shown.ok())
      return MakeStatus(shown.code(), "cannot look at the resharding: ", MessageOf(shown), "; ", continues);
    if (!status.has_resharding()) return Aborted(options.name, " was replaced meanwhile, for example by $out");
    if (status.resharding().id() != id) return Aborted("another resharding of ", options.name, " has begun meanwhile");
  }
  progress.Erase();
  PrintResharding(cli, options.name, status);
  const bool is_cancelled = status.resharding().stage() == v1::Resharding::CANCELLED;
  return ReshardingHasEnded(status.resharding()) && is_cancelled == options.cancel ? kExitOk : kExitFailure;
}

absl::StatusOr<v1::ReshardRequest> ReshardRequestOf(const ReshardOptions& options) {
  v1::ReshardRequest request;
  request.set_name(options.name);
  TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern pattern, ParseShardKey(options.shard_key));
  if (!options.unshard) request.set_shard_key(pattern.spec());
  if (options.refine && (options.redistribute || options.chunks > 0 || !options.split_at.empty()))
    return InvalidArgument("--refine keeps the chunks, so it excludes --redistribute, --chunks and --split-at");
  if (options.unshard) request.set_kind(v1::UNSHARD);
  if (options.refine) request.set_kind(v1::REFINE);
  if (options.redistribute) request.set_kind(v1::REDISTRIBUTE);
  if (!options.to.empty()) request.add_shards(options.to);
  request.set_chunks(options.chunks);
  request.set_allow_missing_key(options.allow_missing_key);
  for (const std::string& point : options.split_at) {
    absl::StatusOr<std::string> encoded = document::ReadKeyText(pattern, point);
    if (!encoded.ok()) return Annotate(encoded.status(), "--split-at");
    request.add_split_points(*std::move(encoded));
  }
  if (options.max_pause && (options.max_pause->count() < 1 || *options.max_pause > kLongestReshardPause))
    return InvalidArgument("--max-pause: from 1ms to 2s");
  if (options.max_pause) request.set_max_pause_ms(options.max_pause->count());
  if (options.keep_old) request.set_keep_old_ms(std::max<int64_t>(options.keep_old->count(), 1));
  return request;
}

absl::StatusOr<int> Reshard(Cli& cli, const ReshardOptions& options) {
  const bool begins = options.unshard || !options.shard_key.empty();
  const int wishes = begins + options.stop + options.resume + options.cancel + options.finish;
  if (wishes > 1) return InvalidArgument("give only one of --shard-key, --stop, --resume, --cancel and --finish");
  if (!begins && (options.chunks > 0 || !options.split_at.empty() || options.max_pause || options.keep_old))
    return InvalidArgument("--chunks, --split-at, --max-pause and --keep-old need --shard-key");
  if (!begins && (options.refine || options.redistribute))
    return InvalidArgument("--refine and --redistribute need --shard-key");
  v1::ReshardRequest start;
  if (begins) {
    TERRANE_ASSIGN_OR_RETURN(start, ReshardRequestOf(options));
  }
  v1::SteerReshardingRequest steer;
  steer.set_name(options.name);
  steer.set_wish(options.stop     ? v1::STOP_RESHARDING
                 : options.resume ? v1::RESUME_RESHARDING
                 : options.cancel ? v1::CANCEL_RESHARDING
                                  : v1::FINISH_RESHARDING);
  v1::ShowReshardingRequest show;
  show.set_name(options.name);
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  v1::ReshardingStatus status;
  const absl::Status sent = begins       ? client->Administer(start, &status, cli.Call())
                            : wishes > 0 ? client->Administer(steer, &status, cli.Call())
                                         : client->Administer(show, &status, cli.Call());
  if (!sent.ok()) return Explain(*client, sent, options.name);
  if (begins && !status.has_resharding() && !cli.json) {
    cli.Line(StrCat(options.name, options.unshard ? " is unsharded already" : " has this shard key already"));
    return kExitOk;
  }
  if ((begins || options.resume || options.cancel) && !options.background && status.has_resharding())
    return WatchResharding(cli, *client, options, std::move(status));
  PrintResharding(cli, options.name, status);
  return kExitOk;
}

void AddReshardTimes(Command& command, ReshardOptions* options) {
  command.Add("--max-pause", &options->max_pause, "How long requests may wait during the switch (default 2s)");
  command.Add("--keep-old", &options->keep_old, "How long open cursors can read the old documents (default 20m)");
  command.Add("--background", &options->background, "Do not wait for the end");
}

void AddUnshardCommand(Command& collection, Cli& cli) {
  auto options = std::make_shared<ReshardOptions>();
  options->unshard = true;
  Command& command = AddCommand(collection, cli, "unshard", "Bring a collection back to one shard while it is in use",
                                options, Reshard);
  command.Example("terrane collection unshard shop.orders --to s2");
  command.Add("collection", &options->name, kCollectionHelp).Required();
  command.Add("--to", &options->to, "Pin it to this shard (default: it joins its database)").Type("SHARD");
  AddReshardTimes(command, options.get());
}

}  // namespace

absl::StatusOr<int> AwaitResharding(Cli& cli, client::Client& client, const std::string& name,
                                    const v1::Resharding& begun) {
  ReshardOptions options;
  options.name = name;
  v1::ReshardingStatus status;
  *status.mutable_resharding() = begun;
  return WatchResharding(cli, client, options, std::move(status));
}

void AddReshardCommand(Command& collection, Cli& cli) {
  auto options = std::make_shared<ReshardOptions>();
  Command& command = AddCommand(collection, cli, "reshard", "Give a collection another shard key while it is in use",
                                options, Reshard);
  command.Example("terrane collection reshard shop.orders --shard-key '{\"customer\": \"hashed\"}'");
  command.Example("terrane collection reshard shop.orders");
  command.Example("terrane collection reshard shop.orders --cancel");
  command.Add("collection", &options->name, kCollectionHelp).Required();
  command.Add("--shard-key", &options->shard_key, "The new key. Without it, the command shows the last resharding")
      .Type("JSON");
  command.Add("--chunks", &options->chunks, 1, "How many chunks to begin with (default 4 for each shard)");
  command.Add("--split-at", &options->split_at, "Begin a chunk at this shard key; may be repeated").Type("KEY");
  command.Add("--refine", &options->refine, "The new key only adds fields. Chunks, pins and zones stay");
  command.Add("--redistribute", &options->redistribute, "Cut new chunks even if the key stays");
  command.Add("--allow-missing-key", &options->allow_missing_key, "A missing field of the new key counts as null");
  AddReshardTimes(command, options.get());
  command.Add("--stop", &options->stop, "Stop the work until --resume");
  command.Add("--resume", &options->resume, "Continue after --stop");
  command.Add("--cancel", &options->cancel, "Keep the old key, and remove the copy");
  command.Add("--finish", &options->finish, "After the switch: remove the old documents now");
  AddUnshardCommand(collection, cli);
}

}  // namespace terrane::tools
