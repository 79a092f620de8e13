// terrane backup create|list|verify|prune, terrane restore.
#include <algorithm>
#include <csignal>

#include "absl/strings/str_format.h"
#include "backup/backup_maker.h"
#include "backup/backup_prune.h"
#include "backup/restorer.h"
#include "backup/running_backup.h"
#include "common/base/units.h"
#include "common/limits/backup_limits.h"
#include "common/runtime/process.h"
#include "document/json/json_dates.h"
#include "tools/cli_command.h"
#include "tools/commands/data/cli_backup_place.h"
#include "tools/commands/data/cli_backup_schedule.h"
#include "tools/interrupt.h"
#include "tools/json.h"
#include "tools/long_command.h"
#include "tools/table.h"

namespace terrane::tools {
namespace {

struct BackupOptions : BackupPlace {
  JobWishes jobs;
  Wait follow;
  BackupWishes wishes;
  bool dry_run = false;
  RestoreSettings restore;
};

std::string RelayedText(int64_t bytes) {
  return bytes == 0 ? "" : StrCat("\n  detour  ", FormatBytes(bytes), " have passed through this command");
}

std::string CoveredMoments(const v1::ArchivedBase& base) {
  return StrCat(MomentText(base.from_ms()), " to ", MomentText(base.until_ms()));
}

void ShowPruned(Cli& cli, const std::vector<v1::ArchivedBase>& bases, std::string_view verb) {
  for (const v1::ArchivedBase& base : bases) {
    const int64_t bytes = base.bytes() + base.change_bytes();
    JsonObject object;
    object.Add("pruned", int64_t{base.number()}).Add("from_ms", base.from_ms()).Add("until_ms", base.until_ms());
    cli.Line(cli.json ? object.Add("bytes", bytes).Finish()
                      : StrCat(verb, " base ", base.number(), " (", FormatBytes(bytes), "): ", CoveredMoments(base)));
  }
  cli.out.flush();
}

class BackupCommand : public LongCommand {
 public:
  using LongCommand::LongCommand;

  void CountTimeAnew() { began_ = std::chrono::steady_clock::now(); }

  // `done`: "backed up".
  void Report(std::string_view done, const RestorePlan& content, std::string_view more) {
    const v1::Digest total = TotalOf(content.copy);
    const v1::Catalog& catalog = content.catalog.catalog();
    JsonObject object;
    object.Add("cluster", catalog.cluster())
        .Add("created_ms", content.moment_ms)
        .Add("collections", catalog.collections_size());
    object.Add("chunks", catalog.chunks_size()).Add("users", catalog.users_size()).Add("documents", total.count());
    object.Add("bytes", total.bytes()).Add("digest", SumText(total));
    if (content.IsWrittenByShards()) object.Add("relayed_bytes", content.relayed_bytes);
    if (!content.proofs.empty())
      object.Add("moment_documents", content.Proof().count()).Add("moment_digest", SumText(content.Proof()));
    Print(object, content.base, content.changes,
          StrCat(done, " ", Plural(total.count(), "document"), " (", FormatBytes(total.bytes()), ")",
                 content.changes == 0 ? "" : " and " + Plural(content.changes, "change"), " of ",
                 Plural(catalog.collections_size(), "collection")),
          StrCat("\n  as of   ", MomentText(content.moment_ms), "\n  digest  ", SumText(total), more,
                 RelayedText(content.relayed_bytes)));
  }

  // `place` is what `terrane restore` needs.
  void Report(const MadeBackup& made, const std::string& place) {
    if (!made.copy) {
      return Print(JsonObject().Add("created_ms", made.base->until_ms()).Add("relayed_bytes", made.relayed_bytes),
                   made.base, made.changes, "added " + Plural(made.changes, "change"),
                   StrCat("; base ", made.base->number(), " covers ", CoveredMoments(*made.base)));
    }
    RestorePlan content{.moment_ms = made.base ? made.base->until_ms() : made.copy->created_ms(),
                        .copy = *made.copy,
                        .base = made.base,
                        .changes = made.changes,
                        .relayed_bytes = made.relayed_bytes};
    *content.catalog.mutable_catalog() = made.copy->catalog();
    Report("backed up", content, StrCat("\n  restore terrane restore ", place, ", into an empty cluster"));
  }

 private:
  void Print(JsonObject object, const std::optional<v1::ArchivedBase>& base, int64_t changes, const std::string& head,
             const std::string& tail) {
    Erase();
    const double seconds = std::chrono::duration<double>(std::chrono::steady_clock::now() - began_).count();
    if (base) {
      object.Add("base", int64_t{base->number()}).Add("from_ms", base->from_ms()).Add("until_ms", base->until_ms());
      object.Add("changes", changes);
    }
    cli().Line(cli().json ? object.Add("seconds", seconds).Finish()
                          : StrCat(head, " in ", absl::StrFormat("%.1f", seconds), " s", tail));
    cli().out.flush();
  }

  std::chrono::steady_clock::time_point began_ = std::chrono::steady_clock::now();
};

// False: no continuous backup uses the archive, so this command must write to it.
absl::StatusOr<bool> LeaveToRunningBackup(client::Client& client, const BackupStore& store,
                                          const BackupOptions& options, BackupCommand& command) {
  TERRANE_ASSIGN_OR_RETURN(const std::optional<v1::JobInfo> job,
                           FindRunningBackup(client, store, NameOfBackupPlace(options.place), command.Call()));
  if (!job) return false;
  if (options.follow.wanted) {
    if (!job->archive().has_schedule()) return false;
    return FailedPrecondition("the cluster adds to this backup by itself, so leave out --follow (terrane job show ",
                              job->id(), ")");
  }
  if (options.wishes.keep || options.jobs.bytes_per_second > 0 || options.jobs.through_command) {
    command.Warn(StrCat("job ", job->id(), " adds to this backup, and uses its own options in the place of --keep, ",
                        "--max-rate and --through-command"));
  }
  const absl::StatusOr<std::optional<MadeBackup>> asked =
      AskRunningBackup(client, *job, options.wishes.new_base, command.Call(), command.tell());
  if (absl::IsCancelled(asked.status()))
    return absl::CancelledError(StrCat("interrupted; job ", job->id(), " continues"));
  TERRANE_ASSIGN_OR_RETURN(const std::optional<MadeBackup> made, asked);
  if (made) command.Report(*made, options.place);
  return made.has_value();
}

absl::Status MakeBackups(Cli& cli, const BackupOptions& options, BackupMaker& maker, BackupRounds& rounds,
                         BackupCommand& command) {
  const std::chrono::milliseconds pause = options.follow.limit.value_or(kUsualBackupPause);
  for (bool first = true; first || (options.follow.wanted && rounds.Pause(maker, pause, IsInterrupted));
       first = false) {
    if (!first) command.CountTimeAnew();
    const absl::StatusOr<MadeBackup> made = rounds.Make(maker);
    command.Erase();
    if (made.ok()) {
      command.Report(*made, StrCat(options.place, options.key_file      ? " --key-file " + *options.key_file
                                                  : options.key_command ? " --key-command ..."
                                                                        : ""));
      ShowPruned(cli, made->pruned, "removed");
    } else if (IsInterrupted()) {
      if (!first) break;
      return absl::CancelledError(maker.archives() ? "interrupted. To continue, repeat the command"
                                                   : "interrupted; there is no backup");
    } else if (!first && (IsPassingBackupError(made.status()) || absl::IsOutOfRange(made.status()))) {
      command.Warn(StrCat("the backup is tried again: ", MessageOf(made.status())));
    } else {
      return made.status();
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<int> CreateBackup(Cli& cli, const BackupOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto store, options.Open(cli));
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  BackupCommand command(&cli);
  TERRANE_ASSIGN_OR_RETURN(const bool is_done, LeaveToRunningBackup(*client, *store, options, command));
  if (is_done) return kExitOk;
  BackupWishes wishes = options.wishes;
  wishes.jobs = options.jobs;
  wishes.place = NameOfBackupPlace(options.place);
  BackupRounds rounds(wishes.place);
  std::optional<CommandLease> lease;
  if (options.follow.wanted) {
    wishes.every = std::max(options.follow.limit.value_or(kUsualBackupPause), std::chrono::milliseconds(1));
    wishes.noted = [&lease] {
      if (lease) lease->Renew();
    };
  }
  const Tell tell = [&](const std::string& line) {
    rounds.SetProgress(line);
    return command.tell()(line);
  };
  BackupMaker maker(client.get(), store.get(), wishes, command.Call(), tell,
                    [&](const std::string& text) { command.Warn(text); });
  TERRANE_RETURN_IF_ERROR(maker.Begin());
  if ((options.follow.wanted || wishes.keep) && !maker.archives())
    return FailedPrecondition(wishes.keep ? "--keep" : "--follow",
                              " needs change streams, which this cluster lacks; see terrane upgrade status");
  if (options.follow.wanted && maker.has_jobs()) lease.emplace(client.get(), &rounds);
  const absl::Status made = MakeBackups(cli, options, maker, rounds, command);
  // Other signals come from a machine that shuts down or a terminal that closes, so the alarm must stay.
  if (options.follow.wanted && Interrupted() == SIGINT) maker.End().IgnoreError();
  TERRANE_RETURN_IF_ERROR(made);
  return kExitOk;
}

absl::StatusOr<int> ListBackups(Cli& cli, const BackupOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto store, options.Open(cli));
  TERRANE_ASSIGN_OR_RETURN(v1::BackupArchive archive,
                           store->seal().encrypts() ? ReadArchive(*store) : PeekAtArchive(*store));
  if (archive.format() == kSingleCopyFormat) {
    TERRANE_ASSIGN_OR_RETURN(const v1::BackupManifest copy, ReadManifest(*store, ""));
    archive.set_cluster(copy.catalog().cluster());
    v1::ArchivedBase& base = *archive.add_bases();
    base.set_number(1);
    base.set_from_ms(copy.created_ms());
    base.set_until_ms(copy.created_ms());
    base.set_documents(TotalOf(copy).count());
    base.set_bytes(TotalOf(copy).bytes());
  }
  std::vector<std::string> objects;
  std::vector<std::vector<std::string>> rows = {
      {"base", "from", "until", "documents", "size", "changes", "size", "stored"}};
  for (const v1::ArchivedBase& base : archive.bases()) {
    const bool finished = base.from_ms() != 0;
    JsonObject object;
    object.Add("number", int64_t{base.number()}).Add("finished", finished).Add("from_ms", base.from_ms());
    object.Add("until_ms", finished ? base.until_ms() : 0).Add("documents", base.documents());
    object.Add("bytes", base.bytes()).Add("changes", base.changes()).Add("change_bytes", base.change_bytes());
    const int64_t stored = IsWrittenByShards(base) ? base.stored_bytes() : base.bytes() + base.change_bytes();
    objects.push_back(object.Add("stored_bytes", stored).Finish());
    rows.push_back({StrCat(base.number()), "unfinished"});
    if (!finished) continue;
    rows.back() = {StrCat(base.number()),
                   MomentText(base.from_ms()),
                   MomentText(base.until_ms()),
                   Count(base.documents()),
                   FormatBytes(base.bytes()),
                   Count(base.changes()),
                   FormatBytes(base.change_bytes()),
                   FormatBytes(stored)};
  }
  if (cli.json) {
    JsonObject object;
    object.Add("cluster", archive.cluster()).Add("format", int64_t{archive.format()});
    object.Add("encrypted", !archive.wrapped_key().empty());
    cli.Line(object.AddRaw("bases", JsonArray(objects)).Finish());
    return kExitOk;
  }
  cli.Line(StrCat("backup of the cluster ", archive.cluster(), ", format ", archive.format(),
                  archive.wrapped_key().empty() ? "" : ", encrypted"));
  const Column number{.right = true};
  for (const std::string& line : Table({number, {}, {}, number, number, number, number, number}, rows)) cli.Line(line);
  return kExitOk;
}

absl::StatusOr<int> PruneBackup(Cli& cli, const BackupOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto store, options.Open(cli));
  TERRANE_ASSIGN_OR_RETURN(const v1::BackupArchive archive, ReadArchive(*store));
  const std::chrono::milliseconds keep = options.wishes.keep.value_or(std::chrono::milliseconds::max());
  std::vector<v1::ArchivedBase> bases = OutdatedBases(archive, keep);
  if (!options.dry_run && archive.format() != kSingleCopyFormat) {
    ArchiveWriter writer(store.get(), archive.cluster());
    TERRANE_RETURN_IF_ERROR(writer.BeginWriting());
    TERRANE_RETURN_IF_ERROR(writer.Begin());
    TERRANE_ASSIGN_OR_RETURN(bases, DropOutdatedBases(writer, keep));
    TERRANE_RETURN_IF_ERROR(RemoveFilesOfDroppedBases(writer));
  }
  ShowPruned(cli, bases, options.dry_run ? "would remove" : "removed");
  if (bases.empty() && !cli.json)
    cli.Line("nothing to remove: these moments need all bases. To add a newer one: terrane backup create --new-base");
  return kExitOk;
}

absl::StatusOr<int> VerifyBackup(Cli& cli, const BackupOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto store, options.Open(cli));
  BackupCommand command(&cli);
  TERRANE_ASSIGN_OR_RETURN(const RestorePlan plan, VerifyBackupFiles(*store, command.tell()));
  command.Report("checked", plan, "; all files have their checksums");
  return kExitOk;
}

// It follows the digest of the base.
std::string ProofText(const RestorePlan& plan) {
  if (!plan.is_proven) return "; not all collections are equal to the backup";
  if (plan.changes == 0) return "; equal in all collections";
  if (!plan.IsWrittenByShards()) return "; equal in all collections before the changes";
  return StrCat(" before the changes\n  proof   ", SumText(plan.Proof()), " for the ",
                Plural(plan.Proof().count(), "document"), " of that moment; equal in all collections");
}

absl::StatusOr<int> RestoreBackup(Cli& cli, const BackupOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto store, options.Open(cli));
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  BackupCommand command(&cli);
  RestoreSettings settings = options.restore;
  settings.call = command.Call();
  settings.jobs = options.jobs;
  const absl::StatusOr<RestorePlan> plan = Restore(*client, *store, settings, command.tell());
  command.Erase();
  if (absl::IsCancelled(plan.status()))
    return absl::CancelledError(settings.part.only.empty()
                                    ? "interrupted. To continue, repeat the command with --resume"
                                    : "interrupted. To begin again, repeat the command");
  TERRANE_RETURN_IF_ERROR(plan.status());
  for (const std::string& warning : plan->warnings) command.Warn(warning);
  const int users = settings.without_users ? 0 : plan->catalog.catalog().users_size();
  command.Report("restored", *plan,
                 StrCat(ProofText(*plan),
                        settings.part.only.empty() ? "" : "\n  name    " + settings.part.NewNameOf(settings.part.only),
                        users == 0 ? "" : StrCat("\n  users   ", users, ", so clients must log in")));
  return kExitOk;
}

}  // namespace

void AddBackupCommands(Command& root, Cli& cli) {
  const auto options = std::make_shared<BackupOptions>();
  const auto add_place = [&options](Command& command) { options->AddTo(command).Required(); };
  const auto add_job_options = [&options](Command& command) { AddJobWishes(command, &options->jobs); };
  const auto add = [&](Command& parent, const std::string& name, const std::string& help,
                       absl::StatusOr<int> (*run)(Cli&, const BackupOptions&)) -> Command& {
    Command& command = AddCommand(parent, cli, name, help, options, run);
    command.Example(command.Words() + " /backups/shop");
    add_place(command);
    return command;
  };
  Command& group = root.AddCommand("backup", "A copy of the whole cluster: create, schedule, list, verify, prune");
  group.ListedAs(kCopiesListing).Hint("To bring back all of it, or one collection: terrane restore FOLDER");
  Command& create =
      add(group, "create", "Copy the cluster while it serves, or add its changes to a backup", CreateBackup);
  AddS3WriteOptions(create, &options->s3);
  add_job_options(create);
  create.Add("--follow", &options->follow, "Add changes until Ctrl-C, with this pause (default 10s)");
  create.Add("--new-base", &options->wishes.new_base, "Copy all documents again, so that older bases can be pruned");
  create.Add("--keep", &options->wishes.keep, "Keep the moments of this time, such as 168h: renew the base, and prune");
  AddBackupSchedule(group, cli);
  Command& prune =
      AddCommand(group, cli, "prune", "Remove the bases that only older moments need", options, PruneBackup);
  prune.Example("terrane backup prune /backups/shop --keep 168h");
  add_place(prune);
  AddS3WriteOptions(prune, &options->s3);
  prune.Add("--keep", &options->wishes.keep, "The moments of this time before the last one stay").Required();
  prune.Add("--dry-run", &options->dry_run, "Only show what would be removed");
  add(group, "list", "Show which moments a backup can restore", ListBackups);
  add(group, "verify", "Compare the files of a backup with their checksums", VerifyBackup);
  Command& restore =
      add(root, "restore", "Bring a backup into an empty cluster, or a part of it into any", RestoreBackup);
  restore.ListedAs(kCopiesListing).Example("terrane restore /backups/shop --to 2026-01-31T12:00:00Z");
  restore.Add("--to", "TIME", "The moment to restore, with its time zone (default: the last one)",
              [moment = &options->restore.moment_ms](const std::string& text) -> absl::Status {
                TERRANE_ASSIGN_OR_RETURN(*moment, document::ParseIsoDate(text));
                return absl::OkStatus();
              });
  restore.Example("terrane restore /backups/shop --only shop.orders --as shop.orders_old");
  restore.Add("--only", "NAME", "Only this collection or database; the cluster may be in use",
              [only = &options->restore.part.only](const std::string& name) -> absl::Status {
                if (name.empty()) return InvalidArgument("the name is empty");
                if (!only->empty()) return InvalidArgument("give one name; run the command again for another");
                *only = name;
                return absl::OkStatus();
              });
  restore.Add("--as", &options->restore.part.as, "With --only: its new name").Type("NAME");
  restore.Add("--replace", &options->restore.replace, "With --only: replace collections that have these names");
  restore.Add("--hold-expiry", &options->restore.hold_expiry, "TTL indexes delete nothing until you let them");
  restore.Add("--resume", &options->restore.resume, "Continue a restore that was interrupted");
  restore.Add("--without-users", &options->restore.without_users, "Leave out the users of the backup");
  restore.Add("--without-proof", &options->restore.without_proof, "Only warn if a collection differs from the backup");
  add_job_options(restore);
}

}  // namespace terrane::tools
