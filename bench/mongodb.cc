// The section `mongodb`: runs mongodb/versus.py, which prints its own tables, and takes its rows into the report.
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <fstream>
#include <sstream>

#include "absl/strings/str_join.h"
#include "common/base/status.h"
#include "common/runtime/process.h"
#include "document/extended_json.h"
#include "document/value.h"
#include "sections.h"

namespace terrane::bench {
namespace {

// Blocks until versus.py has ended. Returns its exit code.
absl::StatusOr<int> RunVersus(const BenchOptions& options, const std::string& action) {
  const std::filesystem::path program = options.programs / "terrane-bench-mongodb";
  if (::access(program.c_str(), X_OK) != 0) {
    return FailedPrecondition("cannot run ", program.string(), "; `./dev bench --sections mongodb` provides it");
  }
  const MongodbOptions& mongodb = options.mongodb;
  std::vector<std::string> arguments = {
      program.string(),
      action,
      "--programs=" + options.programs.string(),
      "--dir=" + options.directory.string(),
      StrCat("--orders=", options.orders),
      StrCat("--shards=", mongodb.shards),
      StrCat("--replicas=", mongodb.replicas),
      StrCat("--least=", mongodb.least),
      StrCat("--mean=", mongodb.mean),
  };
  if (!mongodb.parts.empty()) arguments.push_back("--parts=" + absl::StrJoin(mongodb.parts, ","));
  if (options.quick) arguments.emplace_back("--quick");
  std::vector<char*> argv(arguments.size() + 1, nullptr);
  for (size_t i = 0; i < arguments.size(); ++i) argv[i] = arguments[i].data();
  std::fflush(stdout);
  const pid_t pid = fork();
  if (pid == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    execv(argv[0], argv.data());
    std::perror(argv[0]);
    _exit(127);
  }
  int status = 0;
  if (pid < 0 || TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) != pid) return Internal("cannot run ", program.string());
  if (!WIFEXITED(status)) return Internal(program.string(), " was ended by signal ", WTERMSIG(status));
  return WEXITSTATUS(status);
}

Row VersusRow(std::string_view bson) {
  const auto text = [&](std::string_view name) {
    const auto field = document::FindDirect(bson, name);
    return std::string(field && field->type() == document::Type::kString ? field->AsString() : "");
  };
  const auto number = [&](std::string_view name) -> std::optional<double> {
    const auto field = document::FindDirect(bson, name);
    if (!field || field->type() != document::Type::kDouble) return std::nullopt;
    return field->AsDouble();
  };
  return {text("section"),    text("what"), number("value").value_or(0), text("unit"), number("limit"),
          text("limit_name"), text("note")};
}

absl::Status AddVersusRows(const std::filesystem::path& report, Table* table) {
  std::ostringstream json;
  if (!(json << std::ifstream(report).rdbuf())) return DataLoss("cannot read ", report.string());
  TERRANE_ASSIGN_OR_RETURN(const auto rows, document::DocumentsFromJson(json.str()));
  for (const std::string& row : rows) table->AddQuietly(VersusRow(row));
  return absl::OkStatus();
}

}  // namespace

int CheckMongodb(const BenchOptions& options) {
  const absl::StatusOr<int> code = RunVersus(options, "--check");
  if (!code.ok()) std::fprintf(stderr, "error: %s\n", std::string(MessageOf(code.status())).c_str());
  return code.value_or(kExitFailure);
}

absl::Status BenchMongodb(const BenchOptions& options, Table* table) {
  const std::filesystem::path report = options.directory / "mongodb-rows.json";
  TERRANE_ASSIGN_OR_RETURN(const int code, RunVersus(options, "--report=" + report.string()));
  absl::Status status = code == kExitOk ? absl::OkStatus() : FailedPrecondition("see the errors above");
  status.Update(AddVersusRows(report, table));
  return status;
}

}  // namespace terrane::bench
