// terrane backup create|verify, terrane restore.
#include "absl/strings/str_format.h"
#include "common/process.h"
#include "common/time_text.h"
#include "common/units.h"
#include "tools/backup_writer.h"
#include "tools/cli_command.h"
#include "tools/interrupt.h"
#include "tools/json.h"
#include "tools/progress.h"
#include "tools/restorer.h"

namespace terrane::tools {
namespace {

constexpr std::chrono::seconds kTimeForBackupCall(60);

struct BackupOptions {
  std::string folder;
  RestoreSettings restore;
};

// Shows the progress of a long command, and ends it at Ctrl-C.
class LongCommand {
 public:
  explicit LongCommand(Cli* cli) : cli_(*cli), progress_(cli->err, cli->err_is_terminal, !cli->json) {}

  const Tell& tell() const { return tell_; }
  client::CallOptions Call() const {
    return {.deadline = cli_.deadline.value_or(kTimeForBackupCall), .cancelled = [] { return Interrupted() != 0; }};
  }
  void Erase() { progress_.Erase(); }

  // `done`: "backed up".
  int Report(std::string_view done, const v1::BackupManifest& manifest, std::string_view more) {
    Erase();
    const double seconds = std::chrono::duration<double>(std::chrono::steady_clock::now() - began_).count();
    const v1::Digest total = TotalOf(manifest);
    const v1::Catalog& catalog = manifest.catalog();
    JsonObject object;
    object.Add("cluster", catalog.cluster())
        .Add("created_ms", manifest.created_ms())
        .Add("collections", catalog.collections_size());
    object.Add("chunks", catalog.chunks_size()).Add("users", catalog.users_size()).Add("documents", total.count());
    object.Add("bytes", total.bytes()).Add("digest", SumText(total)).Add("seconds", seconds);
    cli_.Line(cli_.json
                  ? object.Finish()
                  : StrCat(done, " ", Plural(total.count(), "document"), " (", FormatBytes(total.bytes()), ") of ",
                           Plural(catalog.collections_size(), "collection"), " in ", absl::StrFormat("%.1f", seconds),
                           " s\n  as of   ", UtcText(std::chrono::milliseconds(manifest.created_ms())), "\n  digest  ",
                           SumText(total), more));
    return kExitOk;
  }

 private:
  Cli& cli_;
  const InterruptWatch watch_;
  ProgressLine progress_;
  const std::chrono::steady_clock::time_point began_ = std::chrono::steady_clock::now();
  const Tell tell_ = [this](const std::string& line) {
    progress_.Update(line);
    return Interrupted() == 0 ? absl::OkStatus() : absl::CancelledError("interrupted");
  };
};

absl::StatusOr<int> CreateBackup(Cli& cli, const BackupOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  LongCommand command(&cli);
  const absl::StatusOr<v1::BackupManifest> manifest =
      WriteBackup(*client, options.folder, command.Call(), command.tell());
  command.Erase();
  if (absl::IsCancelled(manifest.status())) return absl::CancelledError("interrupted; there is no backup");
  TERRANE_RETURN_IF_ERROR(manifest.status());
  return command.Report("backed up", *manifest,
                        StrCat("\n  restore terrane restore ", options.folder, ", into an empty cluster"));
}

absl::StatusOr<int> VerifyBackup(Cli& cli, const BackupOptions& options) {
  LongCommand command(&cli);
  TERRANE_ASSIGN_OR_RETURN(const v1::BackupManifest manifest, OpenBackup(options.folder, command.tell()));
  return command.Report("checked", manifest, "; all files have their checksums");
}

absl::StatusOr<int> RestoreBackup(Cli& cli, const BackupOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  LongCommand command(&cli);
  TERRANE_ASSIGN_OR_RETURN(const v1::BackupManifest manifest, OpenBackup(options.folder, command.tell()));
  RestoreSettings settings = options.restore;
  settings.call = command.Call();
  const absl::Status status = Restore(*client, options.folder, manifest, settings, command.tell());
  command.Erase();
  if (absl::IsCancelled(status))
    return absl::CancelledError("interrupted. To continue, repeat the command with --resume");
  TERRANE_RETURN_IF_ERROR(status);
  const int users = settings.without_users ? 0 : manifest.catalog().users_size();
  return command.Report("restored", manifest,
                        StrCat("; equal in all ", Plural(manifest.digests_size(), "chunk"),
                               users == 0 ? "" : StrCat("\n  users   ", users, ", so clients must log in")));
}

}  // namespace

void AddBackupCommands(Command& root, Cli& cli) {
  const auto options = std::make_shared<BackupOptions>();
  const auto add = [&](Command& parent, const std::string& name, const std::string& help,
                       absl::StatusOr<int> (*run)(Cli&, const BackupOptions&)) -> Command& {
    Command& command = AddCommand(parent, cli, name, help, options, run);
    command.Example(command.Words() + " /backups/monday");
    command.Add("folder", &options->folder, "Directory of the backup, on this machine").Required();
    return command;
  };
  constexpr char kCopies[] = "Copy the whole cluster; bring a copy back";
  Command& group = root.AddCommand("backup", "A copy of the whole cluster: create, verify");
  group.ListedAs(kCopies).Hint("To bring a backup into an empty cluster: terrane restore FOLDER");
  add(group, "create", "Copy documents, indexes, users and settings while the cluster serves", CreateBackup);
  add(group, "verify", "Compare the files of a backup with their checksums", VerifyBackup);
  Command& restore = add(root, "restore", "Bring a backup into an empty cluster", RestoreBackup);
  restore.ListedAs(kCopies);
  restore.Add("--resume", &options->restore.resume, "Continue a restore that was interrupted");
  restore.Add("--without-users", &options->restore.without_users, "Leave out the users of the backup");
}

}  // namespace terrane::tools
