#include "tools/cli.h"

#include <errno.h>
#include <unistd.h>

#include <algorithm>
#include <iostream>

#include "absl/strings/str_replace.h"
#include "common/runtime/process.h"
#include "common/runtime/version.h"
#include "tools/cli_command.h"
#include "tools/help_text.h"
#include "tools/interrupt.h"
#include "tools/json.h"

namespace terrane::tools {
namespace {

int ExitCodeOf(const absl::Status& status) {
  if (absl::IsCancelled(status) && Interrupted() != 0) return 128 + Interrupted();
  return absl::IsInvalidArgument(status) || absl::IsNotFound(status) ? kExitUsage : kExitFailure;
}

// Errors quote misplaced words, and a connection string may contain a password.
std::string WithoutConnectionStrings(std::string message, const std::vector<std::string>& words) {
  for (const std::string& word : words) {
    const size_t mongodb = std::min(word.find("mongodb://"), word.find("mongodb+srv://"));
    const size_t start = std::min({mongodb, word.find("mysql://"), word.find("mariadb://")});
    if (start == std::string::npos || word.find_first_of("@?", start) == std::string::npos) continue;
    absl::StrReplaceAll({{word.substr(start), start == mongodb ? "mongodb://..." : "mysql://..."}}, &message);
  }
  return message;
}

// The usual error for an unknown option might quote the value.
bool HasPasswordOption(const std::vector<std::string>& words) {
  return std::any_of(words.begin(), words.end(), [](const std::string& word) {
    const std::string name = word.substr(0, word.find('='));
    return name == "--password" || name == "--new-password";
  });
}

int Fail(const Cli& cli, const absl::Status& status) {
  const std::string message = WithoutConnectionStrings(std::string(MessageOf(status)), cli.words);
  if (cli.json) {
    JsonObject error;
    error.Add("error", message).Add("code", FromAbsl(absl::StatusCodeToString(status.code())));
    cli.err << error.Finish() << std::endl;
  } else {
    cli.err << "error: " << EscapeControls(message) << std::endl;
  }
  return ExitCodeOf(status);
}

}  // namespace

int RunCli(int argc, const char* const* argv, std::ostream& out, std::ostream& err) {
  EscapedOutput escaped_out(out), escaped_err(err);
  Cli cli{escaped_out, escaped_err};
  cli.words.assign(argv, argv + argc);
  cli.out_is_terminal = &out == &std::cout && isatty(STDOUT_FILENO) != 0;
  cli.err_is_terminal = &err == &std::cerr && isatty(STDERR_FILENO) != 0;

  const NumberStyle numbers(/*plain=*/!cli.out_is_terminal);

  Command root("terrane", "Terrane is a document database that moves its data while applications use it.");
  root.Hint("To begin: terrane serve --dir /tmp/terrane");
  AddConnectionOptions(root, cli);
  root.Add("--deadline", &cli.deadline, "How long a call may take (default 10s; import 30s, split 10m)");
  root.Add("--json", &cli.json, "Print JSON, with the fields of the gRPC API");
  AddServeCommand(root, cli);
  AddInitCommand(root, cli);
  AddNodeCommands(root, cli);
  AddClusterCommands(root, cli);
  AddStatusCommands(root, cli);
  AddCollectionCommands(root, cli);
  AddIndexCommands(root, cli);
  AddChunkCommands(root, cli);
  AddMoveCommands(root, cli);
  AddJobCommands(root, cli);
  AddShardCommands(root, cli);
  AddBalancerCommands(root, cli);
  AddZoneCommands(root, cli);
  AddRegionCommands(root, cli);
  AddMetadataCommands(root, cli);
  AddSettingsCommands(root, cli);
  AddUpgradeCommands(root, cli);
  AddUserCommands(root, cli);
  AddRoleCommands(root, cli);
  AddCertificateCommands(root, cli);
  AddOperationCommands(root, cli);
  AddQueriesCommand(root, cli);
  AddBackupCommands(root, cli);
  AddCutoverCommands(root, cli);
  AddRecoverCommands(root, cli);
  AddImportCommand(root, cli);
  AddExportCommand(root, cli);
  AddDocumentCommands(root, cli);
  AddWatchCommand(root, cli);
  AddStreamCommands(root, cli);
  AddBulkCommand(root, cli);
  AddApplyCommand(root, cli);
  AddCompletionCommands(root, cli);
  AddRefusedCommands(root, cli);

  if (HasPasswordOption(cli.words)) {
    return Fail(cli, InvalidArgument(
                         "there is no option for the password itself, because other users of this machine and "
                         "the shell's history would see it. Leave it out to be asked, or use --password-file FILE"));
  }
  const absl::StatusOr<Request> request = Parse(root, {argv + 1, argv + argc});
  if (!request.ok()) return Fail(cli, request.status());
  if (request->version && cli.json) {
    cli.out << JsonObject().Add("version", VersionNumber()).Add("commit", GitCommit()).Finish() << std::endl;
    return kExitOk;
  }
  if (request->version || request->help) {
    cli.out << (request->version ? VersionLine("terrane") + "\n" : HelpText(*request->command)) << std::flush;
    return kExitOk;
  }
  if (cli.json) cli.BeginData();
  ForgetInterrupt();
  absl::StatusOr<int> exit = request->command->action()();
  cli.out << std::flush;
  if (!exit.ok()) return Fail(cli, exit.status());
  // EPIPE is no error: a reader such as `head` has seen enough.
  if (!cli.out && errno != EPIPE) {
    return Fail(cli, MakeStatus(absl::StatusCode::kUnknown, "cannot write the result: ", strerror(errno)));
  }
  return *exit;
}

void Cli::Warn(std::string_view text) const {
  err << (json ? JsonObject().Add("warning", text).Finish() : StrCat("warning: ", EscapeControls(text))) << std::endl;
}

}  // namespace terrane::tools
