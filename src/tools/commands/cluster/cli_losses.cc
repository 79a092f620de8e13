// terrane shard restore|dismiss, and the work of move rollback --force.
#include "tools/commands/cluster/cli_losses.h"

#include <algorithm>
#include <set>

#include "backup/backup_archive.h"
#include "backup/loss_check.h"
#include "backup/shard_restore.h"
#include "common/limits/feature_level.h"
#include "common/limits/loss_text.h"
#include "common/runtime/process.h"
#include "net/rpc/status.h"
#include "terrane/v1/placement.pb.h"
#include "tools/commands/data/cli_backup_place.h"
#include "tools/long_command.h"
#include "tools/prompt.h"

namespace terrane::tools {
namespace {

struct ShardRestoreOptions : BackupPlace {
  std::string shard;
  std::vector<std::string> heirs;
  std::string report;
  JobWishes jobs;
  bool yes = false;
};

struct OpenedChunks {
  int64_t chunks = 0;
  v1::Loss loss;
  std::string report;  // empty: there was nothing to write
};

absl::StatusOr<OpenedChunks> OpenChunks(client::Client& client, ClosedChunks& closed, const std::string& shard,
                                        const std::string& report, LongCommand& command) {
  OpenedChunks opened{.chunks = std::ssize(closed.chosen())};
  const std::string file = report.empty() ? StrCat("lost-", shard, ".jsonl") : report;
  const absl::StatusOr<LossFindings> found = CheckAndOpen(client, closed, file, command.Call(), command.tell());
  command.Erase();
  if (absl::IsCancelled(found.status()))
    return absl::CancelledError("interrupted. The chunks stay closed until you repeat the command");
  TERRANE_RETURN_IF_ERROR(found.status());
  const auto loss = std::ranges::find(closed.all().losses(), shard, &v1::Loss::shard);
  if (loss != closed.all().losses().end()) opened.loss = *loss;
  if (found->has_report) opened.report = file;
  return opened;
}

void PrintOpened(Cli& cli, const OpenedChunks& opened, const std::string& head) {
  if (cli.json) {
    return cli.Line(JsonObject()
                        .Add("opened_chunks", opened.chunks)
                        .AddRaw("loss", ToJson(opened.loss))
                        .Add("report", opened.report)
                        .Finish());
  }
  cli.Line(head);
  if (opened.loss.complete_ms() != 0) {
    cli.Line("  kept    all writes up to " + MomentText(opened.loss.complete_ms()));
    cli.Line("  lost    later writes to these chunks, also acknowledged ones. Other chunks have lost nothing");
  }
  if (opened.loss.empty_chunks() > 0) cli.Line(StrCat("  empty   ", Plural(opened.loss.empty_chunks(), "chunk")));
  if (opened.loss.set_aside() > 0) {
    cli.Line(StrCat("  aside   ", Plural(opened.loss.set_aside(), "document"),
                    ", because newer ones have the same _id or unique value"));
  }
  if (opened.loss.half_transactions() > 0)
    cli.Line(StrCat("  half    ", Plural(opened.loss.half_transactions(), "transaction"), " may lack a part"));
  if (!opened.report.empty()) cli.Line("  report  " + opened.report);
  if (!opened.loss.shard().empty())
    cli.Line(StrCat("  next    the status warns of this until: terrane shard dismiss ", opened.loss.shard()));
}

ClosedChunks::Choice OfShard(const std::string& shard) {
  return [shard](const ClosedChunk& one) { return one.chunk().shard() == shard; };
}

absl::Status ConfirmRestore(Cli& cli, const ShardRestoreOptions& options, int64_t moment_ms) {
  (cli.json ? cli.err : cli.out)
      << "This removes shard " << options.shard << " for good. Other shards get its chunks from the backup.\n"
      << "  - Writes to them after " << MomentText(moment_ms) << " are lost, also acknowledged ones.\n"
      << "  - If one replica of the shard is left, terrane shard recover loses less.\n"
      << "  - Its processes must be stopped for good. If one still runs, writes that reach it are lost too.\n";
  cli.out << std::flush;
  if (options.yes || Ask("Type restore to continue: ") == "restore") return absl::OkStatus();
  return FailedPrecondition("nothing was changed. To confirm without a terminal, add --yes");
}

absl::StatusOr<int> RestoreShard(Cli& cli, const ShardRestoreOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  v1::Catalog catalog;
  TERRANE_RETURN_IF_ERROR(client->Administer(v1::GetCatalogRequest(), &catalog, cli.Call()));
  if (catalog.feature_level() < kVersion03Level)
    return FailedPrecondition("the restore of a shard needs feature level ", kVersion03Level,
                              " (terrane upgrade status)");
  const bool is_member = std::ranges::contains(catalog.shards(), options.shard);
  if (!is_member && !std::ranges::contains(catalog.chunks(), options.shard, &v1::Chunk::shard)) {
    const bool was_lost = std::ranges::contains(catalog.losses(), options.shard, &v1::Loss::shard);
    if (was_lost)
      return FailedPrecondition("all chunks of shard ", options.shard, " serve again, so none is left to restore");
    return Explain(*client, rpc::WithReason(NotFound("no shard ", options.shard), v1::ErrorDetail::NO_SUCH_SHARD), "",
                   options.shard);
  }
  absl::Status no_place = InvalidArgument("name the backup: terrane shard restore ", options.shard, " FOLDER");
  std::unique_ptr<BackupStore> store;
  int64_t moment_ms = 0;
  if (!options.place.empty()) {
    TERRANE_ASSIGN_OR_RETURN(store, options.Open(cli));
    TERRANE_ASSIGN_OR_RETURN(moment_ms, CheckBackupForShard(*store, catalog.cluster()));
  }
  if (is_member) {
    if (store == nullptr) return no_place;
    TERRANE_RETURN_IF_ERROR(ConfirmRestore(cli, options, moment_ms));
  }
  LongCommand command(&cli);
  if (is_member) {
    v1::RemoveShardRequest request;
    v1::RemoveShardResponse response;
    request.set_shard(options.shard);
    request.set_dead(true);
    request.set_restores(true);
    request.mutable_heirs()->Add(options.heirs.begin(), options.heirs.end());
    TERRANE_RETURN_IF_ERROR(client->Administer(request, &response, command.Call()));
  }
  TERRANE_RETURN_IF_ERROR(ForgetLocalShard(cli, options.shard));
  ClosedChunks closed(client.get(), OfShard(options.shard), command.Call());
  TERRANE_RETURN_IF_ERROR(closed.Refresh());
  if (!closed.In(v1::LostChunk::LOADING).empty()) {
    if (store == nullptr) return no_place;
    const auto warnings = LoadClosedChunks(*client, *store, closed, options.jobs, command.Call(), command.tell());
    command.Erase();
    if (!warnings.ok())
      return MakeStatus(warnings.status().code(), MessageOf(warnings.status()),
                        ". The chunks stay closed until you repeat the command");
    for (const std::string& warning : *warnings) command.Warn(warning);
  }
  TERRANE_ASSIGN_OR_RETURN(const OpenedChunks opened,
                           OpenChunks(*client, closed, options.shard, options.report, command));
  PrintOpened(
      cli, opened,
      StrCat("shard ", options.shard, " is removed, and other shards serve its ", Plural(opened.chunks, "chunk")));
  return kExitOk;
}

absl::StatusOr<int> DismissLoss(Cli& cli, const std::string& shard) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  v1::DismissLossRequest request;
  v1::ChangeLossResponse response;
  request.set_shard(shard);
  TERRANE_RETURN_IF_ERROR(client->Administer(request, &response, cli.Call()));
  cli.Line(cli.json ? ToJson(response) : StrCat("the status no longer warns of what was lost with shard ", shard));
  return kExitOk;
}

}  // namespace

void AddLossReport(Command& command, std::string* report) {
  command.Add("--report", report, "Gets documents that are set aside, and half transactions (default lost-SHARD.jsonl)")
      .Type("FILE");
}

absl::StatusOr<std::optional<int>> ForceRollback(Cli& cli, client::Client& client, const std::vector<uint64_t>& moves,
                                                 const std::string& report) {
  LongCommand command(&cli);
  v1::ForceRollbackRequest request;
  v1::ChangeLossResponse response;
  request.mutable_moves()->Add(moves.begin(), moves.end());
  const absl::Status forced = client.Administer(request, &response, command.Call());
  if (rpc::ReasonOf(forced) == v1::ErrorDetail::MIGRATION_CONFLICT) return std::nullopt;
  TERRANE_RETURN_IF_ERROR(forced);
  const auto is_chosen = [ids = std::set(moves.begin(), moves.end())](const ClosedChunk& one) {
    return ids.contains(one.move());
  };
  ClosedChunks closed(&client, is_chosen, command.Call());
  TERRANE_RETURN_IF_ERROR(closed.Refresh());
  if (closed.chosen().empty()) return FailedPrecondition("the rollback was forced before, and the old copies serve");
  const std::string shard = closed.chosen().front().chunk().shard();
  const std::string heir = closed.chosen().front().lost().heir();
  TERRANE_ASSIGN_OR_RETURN(const OpenedChunks opened, OpenChunks(client, closed, shard, report, command));
  PrintOpened(cli, opened,
              StrCat("rolled back without ", shard, ": ", heir, " owns ", Plural(opened.chunks, "chunk"), " again"));
  return kExitOk;
}

absl::Status OpenOldCopies(Cli& cli, client::Client& client, const std::string& shard, const std::string& report) {
  LongCommand command(&cli);
  const auto is_old_copy = [&shard](const ClosedChunk& one) {
    return one.chunk().shard() == shard && one.lost().way_back() != 0;
  };
  ClosedChunks closed(&client, is_old_copy, command.Call());
  const absl::Status listed = closed.Refresh();
  if (absl::IsUnimplemented(listed) || (listed.ok() && closed.chosen().empty())) return absl::OkStatus();
  TERRANE_RETURN_IF_ERROR(listed);
  TERRANE_ASSIGN_OR_RETURN(const OpenedChunks opened, OpenChunks(client, closed, shard, report, command));
  if (!cli.json)
    PrintOpened(cli, opened, StrCat("old copies of moves have taken over for ", Plural(opened.chunks, "chunk")));
  return absl::OkStatus();
}

absl::Status ForgetLocalShard(const Cli& cli, const std::string& shard) {
  // With --proxy, the directory may be that of another cluster.
  const auto cluster = cli.OpenCluster();
  return cluster.ok() && cli.proxy.empty() ? (*cluster)->ForgetShard(shard) : absl::OkStatus();
}

void AddLossCommands(Command& shard, Cli& cli) {
  const auto options = std::make_shared<ShardRestoreOptions>();
  Command& restore =
      AddCommand(shard, cli, "restore", "Bring the chunks of a dead shard back from a backup, while the others serve",
                 options, RestoreShard);
  restore.Example("terrane shard restore s2 /backups/shop");
  restore.Add("shard", &options->shard, "Name of the shard that has lost all its replicas").Required();
  options->AddTo(restore);
  restore.Add("--to", "SHARDS", "The shards that get its chunks, with commas between them (default: all)",
              NamesInto(&options->heirs));
  AddLossReport(restore, &options->report);
  restore.Add("--yes", &options->yes, "Do not ask for a confirmation");
  AddJobWishes(restore, &options->jobs);
  const auto name = std::make_shared<std::string>();
  AddCommand(shard, cli, "dismiss", "End the warning about data that was lost with a shard", name, DismissLoss)
      .Example("terrane shard dismiss s2")
      .Add("shard", name.get(), "Name of the shard")
      .Required();
}

}  // namespace terrane::tools
