#include "tools/commands/cutover/cli_mongodb.h"

#include <cstdlib>

#include "common/base/progress.h"
#include "common/limits/feature_level.h"
#include "tools/commands/cutover/cli_mysql.h"
#include "tools/cutover/mongodb/arrival.h"
#include "tools/cutover/mongodb/checks.h"
#include "tools/cutover/mongodb/comparison.h"
#include "tools/cutover/mongodb/index_limits.h"
#include "tools/cutover/mongodb/mongodb_side.h"
#include "tools/cutover/mongodb/mongodb_source.h"
#include "tools/cutover/mongodb/terrane_side.h"
#include "tools/cutover/record.h"
#include "tools/importer/mongo_uri.h"

namespace terrane::tools {

MongoOptions SourceOptions(const Cli& cli, const cutover::mongodb::Plan& plan) {
  const char* const password = std::getenv("TERRANE_SOURCE_PASSWORD");
  MongoOptions options{.uri = plan.source,
                       .label = "source",
                       .password = password != nullptr ? password : "",
                       .patience = cli.Deadline()};
  RemoveOptionsOfApplications(&options.uri);
  return options;
}

absl::StatusOr<std::vector<cutover::Finding>> PlanMongodb(Cli& cli, cutover::mongodb::Plan plan, bool is_new) {
  const MongoOptions options = SourceOptions(cli, plan);
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<MongoConnection> connection, MongoConnection::Open(options));
  TERRANE_ASSIGN_OR_RETURN(const auto mongodb, cutover::mongodb::Deployment::Of(*connection));
  if (is_new && plan.CoversDatabase(connection->DatabaseOfUri())) plan.databases = {connection->DatabaseOfUri()};

  std::vector<cutover::Finding> notes;
  absl::StatusOr<std::unique_ptr<client::Client>> terrane = cli.Connect();
  const absl::StatusOr<cutover::Record> record =
      terrane.ok()
          ? cutover::RecordStore(**terrane, cutover::mongodb::MakeSource(**terrane, plan, options)->names()).Read()
          : terrane.status();
  const bool has_terrane = terrane.ok() && (record.ok() || absl::IsNotFound(record.status()));
  if (!has_terrane) notes.push_back({.text = StrCat("Terrane was not checked: ", MessageOf(record.status()))});
  TERRANE_ASSIGN_OR_RETURN(
      std::vector<cutover::Finding> findings,
      CheckPlan(mongodb, has_terrane ? terrane->get() : nullptr, plan, record.ok() ? record->state : cutover::State()));
  const bool has_limits =
      has_terrane && (*terrane)->Status().value_or(v1::StatusResponse()).feature_level() < kVersion02Level;
  if (const auto of_limits = has_limits ? CheckIndexLimits(mongodb, plan) : std::vector<cutover::Finding>();
      of_limits.ok()) {
    findings.insert(findings.end(), of_limits->begin(), of_limits->end());
  } else {
    notes.push_back({.text = StrCat("the indexed values were not checked: ", MessageOf(of_limits.status()))});
  }
  if (has_terrane && (!record.ok() || record->state.CopiesToTerrane())) {
    cutover::mongodb::MongodbSide source(mongodb, plan);
    const auto places = NotesOnArrival(source, *MakeTerraneSide(**terrane, plan, /*tool=*/0));
    if (places.ok()) findings.insert(findings.end(), places->begin(), places->end());
    if (!places.ok())
      notes.push_back({.text = StrCat("the room in Terrane was not checked: ", MessageOf(places.status()))});
  }
  if (std::exchange(plan.source, WithoutPassword(plan.source)) != plan.source)
    notes.push_back({.text = "the plan does not have the password", .remedy = "set TERRANE_SOURCE_PASSWORD"});
  cli.Line(PlanText(plan));
  findings.insert(findings.end(), notes.begin(), notes.end());
  return findings;
}

absl::Status CompareMongodb(Cli& cli, client::Client& terrane, const cutover::mongodb::Plan& plan,
                            const cutover::ComparisonOptions& options,
                            const std::function<void(const cutover::Differences&)>& print) {
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<MongoConnection> connection,
                           MongoConnection::Open(SourceOptions(cli, plan)));
  TERRANE_ASSIGN_OR_RETURN(const auto mongodb, cutover::mongodb::Deployment::Of(*connection));
  ProgressLine line(cli.err, cli.err_is_terminal, !cli.json);
  const auto begin = [&](const std::string& name, int64_t estimate) {
    return ShowRows(line, name + "  comparing", estimate);
  };
  const auto end = [&](const cutover::Differences& differences) {
    line.Erase();
    print(differences);
  };
  return CompareAll(mongodb, terrane, plan, options, {begin, end});
}

}  // namespace terrane::tools
