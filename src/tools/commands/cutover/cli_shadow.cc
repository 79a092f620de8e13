// terrane cutover shadow
#include <algorithm>
#include <filesystem>
#include <thread>

#include "absl/strings/ascii.h"
#include "absl/strings/str_format.h"
#include "common/base/clock.h"
#include "common/base/progress.h"
#include "common/base/units.h"
#include "common/runtime/process.h"
#include "tools/commands/cutover/cli_mongodb.h"
#include "tools/cutover/mongodb/shadow/checker.h"
#include "tools/cutover/mongodb/shadow/shadow.h"
#include "tools/cutover/mongodb/shadow/traffic.h"
#include "tools/importer/mongo_uri.h"
#include "tools/interrupt.h"
#include "tools/json.h"

namespace terrane::tools {
namespace {

using cutover::mongodb::CheckReport;
using cutover::mongodb::CommandChecker;
using cutover::mongodb::ShapeReport;

constexpr std::chrono::milliseconds kBetweenLooksAtTraffic(250);

absl::StatusOr<std::string> UriOfTerrane(const Cli& cli, const std::string& target) {
  if (!target.empty()) return target;
  if (cli.directory.empty())
    return InvalidArgument("--target is missing: the connection string with which applications will reach Terrane");
  if (const auto endpoint = ReadWholeFile(std::filesystem::path(cli.directory) / "mongo-endpoint"); endpoint.ok())
    return StrCat("mongodb://", absl::StripAsciiWhitespace(*endpoint), "/");
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<LocalCluster> cluster, cli.OpenCluster());
  if (cluster->MongoUri().empty())
    return FailedPrecondition("the cluster in ", cli.directory, " has no port for MongoDB's drivers");
  return cluster->MongoUri();
}

// It logs in as the command's user, unless the URI names another one.
absl::StatusOr<std::unique_ptr<MongoConnection>> ConnectAsDriver(const Cli& cli, const std::string& target) {
  TERRANE_ASSIGN_OR_RETURN(std::string uri, UriOfTerrane(cli, target));
  TERRANE_ASSIGN_OR_RETURN(const client::Options own, cli.ClientOptions());
  RemoveOptionsOfApplications(&uri);
  if (!own.user.empty() && IsMongoUri(uri) && uri.find('@') == std::string::npos) {
    std::string user;
    for (const unsigned char c : own.user) absl::StrAppendFormat(&user, "%%%02X", c);
    uri.insert(uri.find("//") + 2, user + "@");
  }
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<MongoConnection> connection,
                           MongoConnection::Open({.uri = uri,
                                                  .label = "--target",
                                                  .password = own.password,
                                                  .patience = cli.Deadline(),
                                                  .system = "Terrane"}));
  TERRANE_ASSIGN_OR_RETURN(const std::string build,
                           connection->Command("admin", document::Builder().Append("buildInfo", 1)));
  if (!document::FindDirect(build, "terraneVersion")) return InvalidArgument("--target: that server is no Terrane");
  return connection;
}

JsonObject FieldsOfShape(const std::string& shape, const ShapeReport& report) {
  JsonObject object;
  object.Add("shape", shape).Add("calls", report.calls).Add("replayed", report.replayed).Add("judged", report.judged);
  object.Add("refused", report.refused).Add("different", report.different).Add("missing_index", report.missing_index);
  object.Add("slower", report.IsSlower()).Add("mongodb_ms", report.MedianOfMongodb());
  return object.Add("terrane_ms", report.MedianOfTerrane());
}

std::string ShapeJson(const std::string& shape, const ShapeReport& report) {
  return FieldsOfShape(shape, report).Add("kind", "read").Add("depth", report.judged > 0 ? "run" : "none").Finish();
}

// It has all fields of a read, so a script can treat the lines alike.
std::string ShapeJson(const std::string& shape, const CheckReport& report) {
  JsonObject object = FieldsOfShape(shape, {.calls = report.calls, .judged = report.judged, .refused = report.refused});
  object.Add("kind", "command").Add("depth", report.depth).Add("refusals", report.refusals).Add("code", report.code);
  return object.Add("not_judged", report.not_judged).Finish();
}

void PrintShape(const Cli& cli, const std::string& shape, const ShapeReport& report) {
  if (!report.HasFinding() && report.judged > 0) return;
  cli.Line(StrCat(shape, "  (", Plural(report.calls, "call"), ")"));
  if (!report.refused.empty()) cli.Line("  refused     " + report.refused);
  if (!report.different.empty()) cli.Line("  different   " + report.different);
  if (report.IsSlower())
    cli.Line(StrCat("  slower      ", FormatMillis(report.MedianOfTerrane()), " instead of ",
                    FormatMillis(report.MedianOfMongodb())));
  if (!report.missing_index.empty()) cli.Line("  no index    " + report.missing_index);
  if (report.judged == 0) cli.Line("  not judged  MongoDB refuses it, or has no single answer to it");
}

// Only a command that has passed the deepest check needs no word.
void PrintShape(const Cli& cli, const std::string& shape, const CheckReport& report) {
  if (report.refusals == 0 && report.depth == "plan") return;
  cli.Line(StrCat(shape, "  (", Plural(report.calls, "call"), ", depth: ", report.depth, ")"));
  if (report.refusals > 0)
    cli.Line(StrCat("  refused     ", Count(report.refusals), " of ", Count(report.judged), " checked, code ",
                    report.code, ": ", report.refused));
  if (report.judged == 0) cli.Line("  not judged  " + report.not_judged);
}

// The greatest is printed first.
int64_t RankOfShape(const ShapeReport& report) {
  return report.calls;
}

std::pair<bool, int64_t> RankOfShape(const CheckReport& report) {
  return {report.refusals > 0, report.calls};
}

template <typename Report>
void PrintShapes(const Cli& cli, const std::map<std::string, Report>& reports) {
  std::vector<const std::pair<const std::string, Report>*> shapes;
  shapes.reserve(reports.size());
  for (const auto& entry : reports) shapes.push_back(&entry);
  std::stable_sort(shapes.begin(), shapes.end(),
                   [](const auto* a, const auto* b) { return RankOfShape(a->second) > RankOfShape(b->second); });
  for (const auto* entry : shapes)
    cli.json ? cli.Line(ShapeJson(entry->first, entry->second)) : PrintShape(cli, entry->first, entry->second);
}

// Both return the number of shapes with findings. A refusal on `admin` is none: the application may not depend on it.
int64_t SumUpReads(const Cli& cli, const std::map<std::string, ShapeReport>& shapes) {
  int64_t replayed = 0, with_findings = 0;
  for (const auto& [shape, report] : shapes) {
    replayed += report.replayed;
    with_findings += report.HasFinding() ? 1 : 0;
  }
  if (!cli.json)
    cli.Line(StrCat("replayed ", Plural(replayed, "read"), " of ", Plural(std::ssize(shapes), "shape"), ": ",
                    with_findings == 0 ? "no findings" : Count(with_findings) + " with findings"));
  return with_findings;
}

int64_t SumUpChecks(const Cli& cli, const std::map<std::string, CheckReport>& shapes) {
  int64_t judged = 0, refused = 0, findings = 0;
  std::map<std::string, int64_t> by_depth;
  for (const auto& [shape, report] : shapes) {
    judged += report.judged;
    refused += report.refusals > 0 ? 1 : 0;
    findings += report.refusals > 0 && !report.is_of_admin ? 1 : 0;
    ++by_depth[report.depth];
  }
  std::string depths;
  for (const auto& [depth, count] : by_depth) StrAppend(&depths, depths.empty() ? "" : ", ", depth, " ", Count(count));
  if (!cli.json && !shapes.empty())
    cli.Line(StrCat("checked ", Plural(judged, "command"), " of ", Plural(std::ssize(shapes), "shape"),
                    " (depth: ", depths, "): ", Count(refused), " with refusals"));
  return findings;
}

void WarnOfUnchecked(Cli& cli, const CommandChecker& checker) {
  if (checker.left_out() > 0)
    cli.Warn(StrCat("there are too many shapes; ", Plural(checker.left_out(), "command"), " left out"));
  if (checker.has_met_old_proxy()) cli.Warn("a proxy cannot check writes and commands; that needs version 0.2");
  if (checker.misses_statements())
    cli.Warn("the log lacks the statements of updates and deletes. Use --log for mongos, and then for each shard");
}

absl::StatusOr<int> PrintShadow(Cli& cli, const cutover::mongodb::Shadow& shadow, const CommandChecker& checker) {
  // A server without an application gets commands too, such as the one that switches its log on.
  const auto tells_something = [](const auto& entry) {
    return entry.second.refusals > 0 || (entry.second.judged > 0 && entry.second.depth != "name");
  };
  if (shadow.shapes().empty()) {
    const std::string advice =
        "found no read of an application. Let MongoDB log its reads for a while, with "
        "db.setProfilingLevel(0, {slowms: 0}); then use --for 1m, or --log FILE";
    if (std::ranges::none_of(checker.shapes(), tells_something)) return FailedPrecondition(advice);
    cli.Warn(advice);
  }
  PrintShapes(cli, shadow.shapes());
  PrintShapes(cli, checker.shapes());
  const int64_t refused = SumUpChecks(cli, checker.shapes());
  return refused + SumUpReads(cli, shadow.shapes()) == 0 ? kExitOk : kExitFailure;
}

}  // namespace

absl::StatusOr<int> ShadowMongodb(Cli& cli, const cutover::mongodb::Plan& plan, const ShadowArguments& arguments,
                                  std::function<absl::Status()> await_round) {
  if (!arguments.logs.empty() && arguments.duration.count() > 0)
    return InvalidArgument("--for watches the server, and --log reads files. Give one of them");
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<MongoConnection> source,
                           MongoConnection::Open(SourceOptions(cli, plan)));
  TERRANE_ASSIGN_OR_RETURN(const auto mongodb, cutover::mongodb::Deployment::Of(*source));
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<MongoConnection> terrane, ConnectAsDriver(cli, arguments.target));
  const InterruptWatch watch;
  ProgressLine line(cli.err, cli.err_is_terminal, !cli.json);
  cutover::mongodb::Shadow shadow(*source, *terrane, {arguments.samples, std::move(await_round)});
  CommandChecker checker(*terrane, arguments.samples);
  int64_t seen = 0;
  const auto goes_on = [&] {
    const int64_t shapes = std::ssize(shadow.shapes()) + std::ssize(checker.shapes());
    line.Update(StrCat(Plural(++seen, "request"), " of ", Plural(shapes, "shape")));
    return Interrupted() == 0;
  };
  const absl::Status interrupted = absl::CancelledError("interrupted");
  cutover::mongodb::Traffic::Takers take;
  take.read = [&](const auto& read) { return goes_on() ? shadow.Replay(read) : interrupted; };
  if (!arguments.reads_only)
    take.command = [&](const auto& command) { return goes_on() ? checker.Check(command) : interrupted; };
  cutover::mongodb::Traffic traffic(mongodb, plan, std::move(take));
  const MonotonicTime end = Clock::System()->Now() + arguments.duration;
  absl::Status status = arguments.logs.empty() ? traffic.ReadServer() : absl::OkStatus();
  for (const std::string& log : arguments.logs) status = status.ok() ? traffic.ReadFile(log) : status;
  while (status.ok() && Interrupted() == 0 && Clock::System()->Now() < end) {
    std::this_thread::sleep_for(kBetweenLooksAtTraffic);
    status = traffic.ReadServer();
  }
  line.Erase();
  if (Interrupted() == 0) TERRANE_RETURN_IF_ERROR(status);
  if (traffic.truncated() > 0)
    cli.Warn(StrCat("MongoDB has cut off ", Plural(traffic.truncated(), "command"),
                    ", which cannot be replayed or checked"));
  if (shadow.left_out() > 0)
    cli.Warn(StrCat("there are too many shapes; ", Plural(shadow.left_out(), "read"), " left out"));
  WarnOfUnchecked(cli, checker);
  return PrintShadow(cli, shadow, checker);
}

}  // namespace terrane::tools
