// terrane cutover shadow
#include <algorithm>
#include <filesystem>
#include <thread>

#include "absl/strings/ascii.h"
#include "absl/strings/str_format.h"
#include "common/clock.h"
#include "common/process.h"
#include "common/progress.h"
#include "common/units.h"
#include "cutover/mongodb/shadow/shadow.h"
#include "cutover/mongodb/shadow/traffic.h"
#include "importer/mongo_uri.h"
#include "tools/commands/cli_mongodb.h"
#include "tools/interrupt.h"
#include "tools/json.h"

namespace terrane::tools {
namespace {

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

std::string ShapeJson(const std::string& shape, const ShapeReport& report) {
  JsonObject object;
  object.Add("shape", shape).Add("calls", report.calls).Add("replayed", report.replayed).Add("judged", report.judged);
  object.Add("refused", report.refused).Add("different", report.different).Add("missing_index", report.missing_index);
  object.Add("slower", report.IsSlower()).Add("mongodb_ms", report.MedianOfMongodb());
  return object.Add("terrane_ms", report.MedianOfTerrane()).Finish();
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

int PrintShadow(const Cli& cli, const cutover::mongodb::Shadow& shadow) {
  std::vector<const std::pair<const std::string, ShapeReport>*> shapes;
  for (const auto& entry : shadow.shapes()) shapes.push_back(&entry);
  std::stable_sort(shapes.begin(), shapes.end(),
                   [](const auto* a, const auto* b) { return a->second.calls > b->second.calls; });
  int64_t replayed = 0, with_findings = 0;
  for (const auto* entry : shapes) {
    const auto& [shape, report] = *entry;
    cli.json ? cli.Line(ShapeJson(shape, report)) : PrintShape(cli, shape, report);
    replayed += report.replayed;
    with_findings += report.HasFinding() ? 1 : 0;
  }
  if (!cli.json)
    cli.Line(StrCat("replayed ", Plural(replayed, "read"), " of ", Plural(std::ssize(shapes), "shape"), ": ",
                    with_findings == 0 ? "no findings" : Count(with_findings) + " with findings"));
  return with_findings == 0 ? kExitOk : kExitFailure;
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
  int64_t seen = 0;
  cutover::mongodb::Traffic traffic(mongodb, plan, [&](const cutover::mongodb::ShadowRead& read) {
    line.Update(StrCat(Plural(++seen, "read"), " of ", Plural(std::ssize(shadow.shapes()), "shape")));
    return Interrupted() != 0 ? absl::CancelledError("interrupted") : shadow.Replay(read);
  });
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
    cli.Warn(StrCat("MongoDB has cut off ", Plural(traffic.truncated(), "command"), ", which cannot be replayed"));
  if (shadow.left_out() > 0)
    cli.Warn(StrCat("there are too many shapes; ", Plural(shadow.left_out(), "read"), " left out"));
  if (shadow.shapes().empty())
    return FailedPrecondition(
        "found no read of an application. Let MongoDB log its reads for a while, with "
        "db.setProfilingLevel(0, {slowms: 0}); then use --for 1m, or --log FILE");
  return PrintShadow(cli, shadow);
}

}  // namespace terrane::tools
