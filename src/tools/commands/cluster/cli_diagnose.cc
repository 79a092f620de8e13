// terrane diagnose: one archive for a bug report, without documents, keys, filters or secrets.
#include <algorithm>
#include <future>
#include <map>

#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "cluster/health/redaction.h"
#include "common/base/endpoint.h"
#include "common/base/progress.h"
#include "common/runtime/process.h"
#include "common/runtime/version.h"
#include "terrane/v1/diagnostics.pb.h"
#include "terrane/v1/nodes.pb.h"
#include "tools/cli_command.h"
#include "tools/json.h"
#include "tools/replica_table.h"
#include "tools/status_query.h"
#include "tools/tar_writer.h"

namespace terrane::tools {
namespace {

constexpr size_t kProcessesAtOnce = 4;
constexpr std::chrono::seconds kTimeForAProcess(5);

struct DiagnoseOptions {
  std::string file;
};

template <typename Lines>
std::string LinesText(const Lines& lines) {
  return lines.empty() ? "" : absl::StrJoin(lines, "\n") + "\n";
}

// The end of the address, which differs most, with harmless characters.
std::string FolderOfProcess(std::string endpoint) {
  constexpr size_t kLongest = 64;
  if (endpoint.size() > kLongest) endpoint.erase(kLongest / 2, endpoint.size() - kLongest);
  std::ranges::replace_if(
      endpoint, [](unsigned char c) { return !absl::ascii_isalnum(c) && c != '.' && c != '-'; }, '_');
  return StrCat("processes/", endpoint, "/");
}

class BugReport {
 public:
  BugReport(Cli* cli, client::Options options, client::Client* client, TarWriter* archive)
      : cli_(*cli), options_(std::move(options)), client_(*client), archive_(*archive) {}

  absl::Status Write() {
    absl::StatusOr<v1::StatusResponse> asked = AskForStatus(client_, cli_.Deadline());
    TERRANE_RETURN_IF_ERROR(asked.status());
    v1::StatusResponse& status = *asked;
    health::Redact(&status);
    TERRANE_RETURN_IF_ERROR(Add("status.json", ToJson(status) + "\n"));
    TERRANE_RETURN_IF_ERROR(Add("replicas.txt", LinesText(ReplicaTable(status))));
    if (status.partial()) {
      missing_.emplace_back("settings, moves and plans: the metadata service does not answer");
    } else {
      TERRANE_RETURN_IF_ERROR(AddSettings());
      TERRANE_RETURN_IF_ERROR(AddAnswer<v1::ListMigrationsResponse>("moves.json", v1::ListMigrationsRequest()));
    }
    if (!status.nodes().empty()) {
      TERRANE_RETURN_IF_ERROR(AddAnswer<v1::NodePlan>("node-plan.json", v1::GetNodePlanRequest()));
      TERRANE_RETURN_IF_ERROR(
          AddAnswer<v1::ListNodeHistoryResponse>("node-history.json", v1::ListNodeHistoryRequest()));
    }
    TERRANE_RETURN_IF_ERROR(AddProcesses(status));
    std::string summary = StrCat("written by ", VersionLine("terrane"), " at ",
                                 absl::FormatTime(absl::RFC3339_sec, absl::Now(), absl::UTCTimeZone()), "\n");
    for (const std::string& problem : status.problems()) StrAppend(&summary, "problem: ", problem, "\n");
    for (const std::string& warning : status.warnings()) StrAppend(&summary, "warning: ", warning, "\n");
    for (const std::string& part : missing_) StrAppend(&summary, "left out: ", part, "\n");
    TERRANE_RETURN_IF_ERROR(Add("summary.txt", summary));
    return archive_.Finish();
  }

  int64_t processes() const { return processes_; }
  const std::vector<std::string>& missing() const { return missing_; }

 private:
  absl::Status Add(std::string_view name, std::string_view content) {
    return archive_.Add(StrCat("diagnosis/", name), content);
  }

  bool Got(std::string_view part, const absl::Status& status) {
    if (!status.ok()) missing_.push_back(StrCat(part, ": ", health::WithoutValues(MessageOf(status))));
    return status.ok();
  }

  template <typename Response>
  absl::Status AddAnswer(std::string_view name, const google::protobuf::Message& request) {
    Response response;
    if (!Got(name, client_.Administer(request, &response, cli_.Call()))) return absl::OkStatus();
    health::Redact(&response);
    return Add(name, ToJson(response) + "\n");
  }

  // Only the documented ones. Their values are numbers and Terrane's own words.
  absl::Status AddSettings() {
    v1::ListSettingsResponse settings;
    if (!Got("settings.txt", client_.Administer(v1::ListSettingsRequest(), &settings, cli_.Call())))
      return absl::OkStatus();
    std::string text;
    for (const v1::SettingInfo& setting : settings.known())
      StrAppend(&text, setting.name(), "=", setting.value(), "\n");
    return Add("settings.txt", text);
  }

  // The address of each process, and whether it is a proxy that answers for itself.
  absl::StatusOr<std::map<std::string, bool>> ProcessesOf(const v1::StatusResponse& status) const {
    std::map<std::string, bool> processes;
    for (const v1::ReplicaView& replica : status.replicas()) processes.emplace(replica.endpoint(), false);
    for (const v1::NodeInfo& node : status.nodes()) processes.emplace(node.address(), true);
    // A node is its own proxy, perhaps under another address.
    if (!status.nodes().empty() && status.proxies_size() <= status.nodes_size()) return processes;
    for (const v1::ProxyInfo& proxy : status.proxies()) {
      const std::string& address = proxy.endpoint();
      if (!address.empty() && !address.starts_with("0.0.0.0:") && !address.starts_with("[::]:"))
        processes.emplace(address, true);
    }
    for (const std::string& list : options_.proxies) {
      TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> named, ParseEndpoints(list));
      for (const std::string& address : named) processes.emplace(address, true);
    }
    return processes;
  }

  // Thread-safe.
  absl::StatusOr<v1::ProcessReport> Inspect(const std::string& endpoint, bool is_proxy) const {
    v1::InspectProcessRequest request;
    std::unique_ptr<client::Client> own;
    if (is_proxy) {
      client::Options options = options_;
      options.proxies = {endpoint};
      options.absent_patience = std::chrono::milliseconds(0);
      TERRANE_ASSIGN_OR_RETURN(own, client::Client::Connect(std::move(options)));
    } else {
      request.set_endpoint(endpoint);
    }
    v1::ProcessReport report;
    TERRANE_RETURN_IF_ERROR((own ? *own : client_).Administer(request, &report, {.deadline = kTimeForAProcess}));
    return report;
  }

  absl::Status AddProcesses(const v1::StatusResponse& status) {
    TERRANE_ASSIGN_OR_RETURN(const auto processes, ProcessesOf(status));
    ProgressLine progress(cli_.err, cli_.err_is_terminal, !cli_.json && processes.size() > 8 * kProcessesAtOnce);
    for (auto next = processes.begin(); next != processes.end();) {
      std::map<std::string, std::future<absl::StatusOr<v1::ProcessReport>>> reports;
      for (; next != processes.end() && reports.size() < kProcessesAtOnce; ++next)
        reports[next->first] = std::async(std::launch::async, &BugReport::Inspect, this, next->first, next->second);
      for (auto& [endpoint, coming] : reports) TERRANE_RETURN_IF_ERROR(AddProcess(endpoint, coming.get()));
      progress.Update(StrCat(processes_, " of ", processes.size(), " processes"));
    }
    return absl::OkStatus();
  }

  absl::Status AddProcess(const std::string& endpoint, const absl::StatusOr<v1::ProcessReport>& report) {
    if (!Got("the process at " + endpoint, report.status())) return absl::OkStatus();
    ++processes_;
    const std::string folder = FolderOfProcess(endpoint);
    TERRANE_RETURN_IF_ERROR(Add(folder + "settings.txt", LinesText(report->settings())));
    TERRANE_RETURN_IF_ERROR(Add(folder + "metrics.txt", report->metrics()));
    return Add(folder + "log.txt", LinesText(report->log()));
  }

  Cli& cli_;
  const client::Options options_;
  client::Client& client_;
  TarWriter& archive_;
  int64_t processes_ = 0;
  std::vector<std::string> missing_;
};

absl::StatusOr<int> WriteBugReport(Cli& cli, const DiagnoseOptions& options) {
  const std::string file = options.file.empty() ? absl::FormatTime("terrane-diagnosis-%Y%m%d-%H%M%S.tar.gz",
                                                                   absl::Now(), absl::UTCTimeZone())
                                                : options.file;
  TERRANE_ASSIGN_OR_RETURN(const client::Options connection, cli.ClientOptions());
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<client::Client> client, client::Client::Connect(connection));
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<TarWriter> archive, TarWriter::Create(file));
  BugReport report(&cli, connection, client.get(), archive.get());
  TERRANE_RETURN_IF_ERROR(report.Write());
  if (cli.json) {
    std::vector<std::string> missing;
    for (const std::string& part : report.missing()) missing.push_back(JsonString(part));
    cli.Line(JsonObject()
                 .Add("file", file)
                 .Add("processes", report.processes())
                 .AddRaw("left_out", JsonArray(missing))
                 .Finish());
    return kExitOk;
  }
  cli.Line(StrCat("wrote ", file, ": the status, and settings, metrics and log lines of ", Count(report.processes()),
                  report.processes() == 1 ? " process" : " processes"));
  for (const std::string& part : report.missing()) cli.Line("  left out   " + part);
  cli.Line("It names hosts and collections, but has no documents, keys, filters or secrets.");
  return kExitOk;
}

}  // namespace

void AddDiagnoseCommand(Command& root, Cli& cli) {
  auto options = std::make_shared<DiagnoseOptions>();
  Command& command =
      AddCommand(root, cli, "diagnose", "Write an archive for a bug report, without documents or secrets", options,
                 WriteBugReport);
  command.ListedAs(kHealthListing).Example("terrane diagnose report.tar.gz");
  command.Add("file", &options->file, "The new archive (default terrane-diagnosis-DATE-TIME.tar.gz)");
}

}  // namespace terrane::tools
