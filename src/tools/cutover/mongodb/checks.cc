#include "tools/cutover/mongodb/checks.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_join.h"
#include "common/base/plural.h"
#include "common/base/suggest.h"
#include "common/limits/feature_level.h"
#include "document/collection_kind.h"
#include "document/extended_json.h"
#include "tools/cutover/mongodb/changes.h"
#include "tools/cutover/mongodb/mongodb_side.h"
#include "tools/cutover/mongodb/schema_mirror.h"
#include "tools/cutover/mongodb/terrane_side.h"
#include "tools/cutover/mongodb/users.h"

namespace terrane::cutover::mongodb {
namespace {

using document::ArrayBuilder;
using document::Builder;
using Findings = std::vector<Finding>;
using FindingLevel = Finding::Level;

constexpr char kBypass[] = "bypassWriteBlockingMode";
// The state is one document, which the tool writes in each round.
constexpr size_t kMostCollections = 10'000;

void Append(const Findings& more, Findings* findings) {
  findings->insert(findings->end(), more.begin(), more.end());
}

std::vector<std::string_view> ElementsOf(std::string_view array) {
  std::vector<std::string_view> elements;
  for (const document::Field& element : document::Fields(array)) {
    if (element.value.IsContainer()) elements.push_back(element.value.AsDocument());
  }
  return elements;
}

// For the cluster, or for all collections of all databases or of the given one.
bool Allows(std::string_view privileges, std::string_view action, std::string_view database = "") {
  for (const std::string_view privilege : ElementsOf(privileges)) {
    const std::string_view resource = DocumentAt(privilege, "resource");
    const bool is_wide = NumberAt(resource, "cluster") != 0 || NumberAt(resource, "anyResource") != 0 ||
                         (document::FindDirect(resource, "collection") && TextAt(resource, "collection").empty() &&
                          TextAt(resource, "db") == database);
    for (const document::Field& allowed : document::Fields(DocumentAt(privilege, "actions"))) {
      const bool is_it = document::Equal(allowed.value, document::Value::String(action)) ||
                         document::Equal(allowed.value, document::Value::String("anyAction"));
      if (is_wide && is_it) return true;
    }
  }
  return false;
}

absl::StatusOr<bool> HasAccessControl(const Deployment& mongodb) {
  const absl::StatusOr<std::string> options =
      mongodb.connection.Command("admin", Builder().Append("getCmdLineOpts", 1));
  if (absl::IsPermissionDenied(options.status())) return true;
  TERRANE_RETURN_IF_ERROR(options.status());
  const std::string_view security = DocumentAt(*options, "parsed.security");
  return TextAt(security, "authorization") == "enabled" || !TextAt(security, "keyFile").empty() ||
         !TextAt(security, "clusterAuthMode").empty();
}

std::string Quoted(std::string_view text) {
  return document::ToRelaxedJson(document::Value::String(text));
}

struct NeededRole {
  std::string name;
  std::string database = "admin";
};

// `user` is DATABASE.NAME, or empty.
std::string GrantOf(const std::string& user, const std::vector<NeededRole>& roles) {
  const std::string list = absl::StrJoin(roles, ", ", [](std::string* out, const NeededRole& role) {
    StrAppend(out, "{role: ", Quoted(role.name), ", db: ", Quoted(role.database), "}");
  });
  if (user.empty())
    return StrCat(R"(db.getSiblingDB("admin").createUser({user: "cutover", pwd: passwordPrompt(), roles: [)", list,
                  R"(]}); then name that user in "source")");
  const size_t dot = user.find('.');
  return StrCat("db.getSiblingDB(", Quoted(user.substr(0, dot)), ").grantRolesToUser(", Quoted(user.substr(dot + 1)),
                ", [", list, "])");
}

// Those for which rights are enough. Empty: the plan needs them for all databases.
std::vector<std::string> SingleDatabases(const Plan& plan) {
  std::vector<std::string> names;
  for (const std::string& name : plan.databases) {
    if (plan.CoversDatabase(name)) names.push_back(name);
  }
  if (names.size() > kMostDatabaseStreams) names.clear();
  return names;
}

absl::StatusOr<Findings> CheckRights(const Deployment& mongodb, const Plan& plan) {
  TERRANE_ASSIGN_OR_RETURN(
      const std::string status,
      mongodb.connection.Command("admin", Builder().Append("connectionStatus", 1).Append("showPrivileges", true)));
  TERRANE_ASSIGN_OR_RETURN(const bool is_controlled, HasAccessControl(mongodb));
  const std::string user = OwnUser(status);
  const std::string_view privileges = DocumentAt(status, "authInfo.authenticatedUserPrivileges");
  const auto lacks = [&](std::initializer_list<const char*> actions, std::string_view database = "") {
    return is_controlled &&
           !std::ranges::all_of(actions, [&](const char* action) { return Allows(privileges, action, database); });
  };
  const std::vector<std::string> copied = SingleDatabases(plan);
  std::vector<std::string> written = copied;
  if (!written.empty()) written.emplace_back(kOwnDatabase);
  const auto need = [&](const char* role, std::initializer_list<const char*> actions,
                        const std::vector<std::string>& databases, std::vector<NeededRole>* roles) {
    if (databases.empty() && (lacks(actions) || lacks({"listDatabases"})))
      roles->push_back({StrCat(role, "AnyDatabase")});
    for (const std::string& database : databases) {
      const auto is_missing = [&](const char* action) { return lacks({action}) && lacks({action}, database); };
      if (std::ranges::any_of(actions, is_missing)) roles->push_back({role, database});
    }
  };
  std::vector<NeededRole> for_run, for_switch;
  need("readWrite",
       {"find", "changeStream", "listCollections", "listIndexes", "insert", "update", "remove", "createIndex",
        "dropIndex", "dropCollection"},
       written, &for_run);
  if ((plan.write_block && lacks({"inprog", "listDatabases"})) ||
      ((plan.write_block || mongodb.is_sharded) && lacks({"find"}, "config")))
    for_run.push_back({"clusterMonitor"});
  // Both `restore` and `backup` may read the users. `restore` also has what the tool needs of `dbAdmin`.
  const bool lacks_users =
      plan.users &&
      absl::IsPermissionDenied(mongodb.FindAll("admin", "system.users", Builder().Append("_id", "")).status());
  const bool lacks_block = plan.write_block && (lacks({"setUserWriteBlockMode"}) || !Allows(privileges, kBypass));
  if ((mongodb.is_sharded && lacks({"appendOplogNote"})) || (lacks_users && !lacks_block))
    for_run.push_back({"backup"});
  if (lacks_block) {
    (lacks_users ? for_run : for_switch).push_back({"restore"});
  } else {
    need("dbAdmin", {"bypassDocumentValidation", "collMod"}, copied, &for_switch);
  }
  if (mongodb.is_sharded && plan.write_block && lacks({"killop"})) for_switch.push_back({"hostManager"});
  std::vector<NeededRole> all = for_run;
  all.insert(all.end(), for_switch.begin(), for_switch.end());
  if (all.empty()) return Findings();
  const std::string names = absl::StrJoin(all, ", ", [](std::string* out, const NeededRole& role) {
    StrAppend(out, role.name, role.database == "admin" ? "" : " on " + role.database);
  });
  const std::string text =
      StrCat(user.empty() ? "the tool has not logged in, and" : "user " + user, " lacks the rights of ", names,
             is_controlled ? "" : ". The write block asks for them even without access control",
             lacks_block ? R"(. A plan with "write_block": false does not need restore)" : "");
  if (user.empty() && !is_controlled) all.push_back({"readWriteAnyDatabase"});
  return Findings{{for_run.empty() ? FindingLevel::kBeforeSwitch : FindingLevel::kBeforeRun, text, GrantOf(user, all)}};
}

// The database "admin" stands for all.
absl::StatusOr<bool> ReachesBack(const Deployment& mongodb, std::string_view database, int64_t now_seconds,
                                 int64_t minutes) {
  const auto time = document::Value::Timestamp(static_cast<uint32_t>(now_seconds - 60 * minutes), 1);
  const Builder stream =
      Builder().Append("allChangesForCluster", database == "admin").Append("startAtOperationTime", time);
  const auto pipeline = ArrayBuilder()
                            .Add(Builder().Append("$changeStream", stream))
                            .Add(Builder().Append("$project", Builder().Append("_id", 1)));
  const Builder one = Builder().Append("batchSize", 1);
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<MongoSession> session, mongodb.connection.NewSession());
  absl::StatusOr<MongoBatch> batch = session->OpenCursor(
      database, Builder().Append("aggregate", 1).Append("pipeline", pipeline).Append("cursor", one));
  // A mongos hears from its shards only in later batches.
  for (int more = 0; more < 3 && mongodb.is_sharded && batch.ok() && !batch->is_last && batch->documents.empty();
       ++more)
    batch = session->NextBatch(Builder(one).Append("maxTimeMS", 100));
  if (absl::IsOutOfRange(batch.status())) return false;
  TERRANE_RETURN_IF_ERROR(batch.status());
  return true;
}

absl::StatusOr<Findings> CheckOplog(const Deployment& mongodb, const Plan& plan) {
  TERRANE_ASSIGN_OR_RETURN(const std::string pong, mongodb.connection.Command("admin", Builder().Append("ping", 1)));
  const int64_t now_seconds = NumberAt(pong, "$clusterTime.clusterTime") >> 32;
  if (plan.oplog_minutes == 0) return Findings();
  const std::vector<std::string> databases = SingleDatabases(plan);
  int64_t reached = 0, missed = plan.oplog_minutes + 1;
  for (int64_t minutes = plan.oplog_minutes; missed - reached > 1; minutes = (reached + missed) / 2) {
    absl::StatusOr<bool> reaches = ReachesBack(mongodb, "admin", now_seconds, minutes);
    if (absl::IsPermissionDenied(reaches.status()) && !databases.empty())
      reaches = ReachesBack(mongodb, databases.front(), now_seconds, minutes);
    TERRANE_RETURN_IF_ERROR(reaches.status());
    (*reaches ? reached : missed) = minutes;
  }
  if (reached == plan.oplog_minutes) return Findings();
  return Findings{{FindingLevel::kBeforeRun,
                   StrCat("the oplog has less than ", tools::Plural(missed, "minute"),
                          ". After a longer stop, the tool has to compare all documents"),
                   StrCat("on each member: db.adminCommand({replSetResizeOplog: 1, minRetentionHours: ",
                          (plan.oplog_minutes + 59) / 60, R"(}), and wait. To begin now, set "oplog_minutes": )",
                          reached, " in the plan")}};
}

// Without the right to read the users, the findings of the rights say what is missing.
Findings CheckPassingUsers(const Deployment& mongodb) {
  const auto entries = mongodb.FindAll("admin", "system.users").value_or(std::vector<std::string>());
  const std::string own =
      OwnUser(mongodb.connection.Command("admin", Builder().Append("connectionStatus", 1)).value_or(""));
  std::map<std::string, bool, std::less<>> passes;  // by the BSON of the role
  const bool is_controlled = HasAccessControl(mongodb).value_or(true);
  std::vector<std::string> names;
  for (const std::string& entry : entries) {
    const auto lets_pass = [&](std::string_view role) {
      const auto [known, is_new] = passes.emplace(role, false);
      if (!is_new) return known->second;
      const Builder command = Builder().AppendDocument("rolesInfo", role).Append("showPrivileges", true);
      const std::string info = mongodb.connection.Command("admin", command).value_or("");
      return known->second =
                 Allows(DocumentAt(DocumentAt(DocumentAt(info, "roles"), "0"), "inheritedPrivileges"), kBypass);
    };
    const std::string name = StrCat(TextAt(entry, "db"), ".", TextAt(entry, "user"));
    if (name != own && (!is_controlled || std::ranges::any_of(ElementsOf(DocumentAt(entry, "roles")), lets_pass)))
      names.push_back(name);
  }
  if (names.empty()) return {};
  return {{FindingLevel::kNote,
           "these users can still write to MongoDB after the switch: " + absl::StrJoin(names, ", "),
           is_controlled ? "let no application log in with the role root or restore. The tool reports such writes"
                         : "without access control, the block stops no client that logs in. Stop those, or switch "
                           "access control on"}};
}

// A misspelt entry leaves nothing out. It may also name what is gone, or what will come.
absl::StatusOr<Findings> CheckLeaveOut(const Deployment& mongodb, client::Client* terrane, const Plan& plan) {
  if (plan.leave_out.empty()) return Findings();
  const Plan everything{.databases = plan.databases};
  TERRANE_ASSIGN_OR_RETURN(std::vector<std::string> known, mongodb.Databases());
  std::vector<Catalog> catalogs(2);
  TERRANE_ASSIGN_OR_RETURN(catalogs[0], mongodb.ReadCatalog(everything));
  if (terrane != nullptr) {
    TERRANE_ASSIGN_OR_RETURN(catalogs[1], MakeTerraneSide(*terrane, everything, /*tool=*/0)->ReadCatalog());
  }
  for (const Catalog& catalog : catalogs) {
    for (const auto& [name, schema] : catalog) {
      known.insert(known.end(), {name, std::string(schema.database())});
      for (const Lack& lack : schema.lacks) known.push_back(lack.entry);
      for (const v1::Index& index : schema.indexes) known.push_back(StrCat(name, " index ", index.name()));
      if (!schema.shard_key.empty()) known.push_back(name + " shard key");
      if (schema.options.has_clustered_index()) known.push_back(name + " option clusteredIndex");
      if (schema.options.has_expire_after_seconds()) known.push_back(name + " option expireAfterSeconds");
      if (!schema.options.validator().empty()) known.push_back(name + " option validator");
    }
  }
  for (const std::string& entry : mongodb.FindAll("admin", "system.users").value_or(std::vector<std::string>())) {
    const std::string user = StrCat("user ", TextAt(entry, "db"), ".", TextAt(entry, "user"));
    known.insert(known.end(), {user, user + " authenticationRestrictions"});
    for (const std::string_view role : ElementsOf(DocumentAt(entry, "roles")))
      known.push_back(StrCat(user, " role ", TextAt(role, "db"), ".", TextAt(role, "role")));
  }
  Findings findings;
  for (const std::string& entry : plan.leave_out) {
    if (std::ranges::count(known, entry) == 0)
      findings.push_back({.text = StrCat("leave_out: there is no ", Quoted(entry), DidYouMean(entry, known))});
  }
  return findings;
}

absl::StatusOr<Findings> CheckTerrane(client::Client& terrane, const Plan& plan, const Catalog& source,
                                      const State& state) {
  TERRANE_ASSIGN_OR_RETURN(const v1::StatusResponse status, terrane.Status());
  if (status.feature_level() < kDatabaseGateLevel)
    return Findings{{FindingLevel::kBeforeRun, StrCat("Terrane is below feature level ", kDatabaseGateLevel),
                     "upgrade all nodes, and run `terrane upgrade finish`"}};
  if (!state.CopiesToTerrane()) return Findings();
  TERRANE_ASSIGN_OR_RETURN(const Catalog present, MakeTerraneSide(terrane, plan, /*tool=*/0)->ReadCatalog());
  Findings findings = FindingsOfTerrane(source, present, state);
  for (const auto& [name, schema] : source) {
    if (status.feature_level() < kVersion02Level &&
        (document::HasKind(schema.options) || std::ranges::any_of(schema.indexes, &v1::Index::prepare_unique)))
      findings.push_back(NeedsNewerTerrane(name));
  }
  return findings;
}

Findings NotesOnTimeSeries(const Deployment& mongodb, const Plan& plan, const Catalog& catalog) {
  const MonotonicTime end = Clock::System()->Now() + std::chrono::seconds(10);
  MongodbSide side(mongodb, plan);
  Findings notes;
  for (const auto& [name, schema] : catalog) {
    if (!schema.is_time_series()) continue;
    const absl::StatusOr<int64_t> newest =
        Clock::System()->Now() < end ? side.CountNewest(schema) : absl::DeadlineExceededError("");
    notes.push_back({.text = StrCat(name,
                                    " is a time series. The pause of the switch lasts until the tool has compared all "
                                    "measurements near the time of its last writes: those of ",
                                    tools::Count(document::GranularityOf(schema.options.time_series()).span_seconds),
                                    " s", newest.ok() ? ", now " + tools::Plural(*newest, "measurement") : ""),
                     .remedy = "to keep the pause short, stop its writers just before the switch"});
  }
  return notes;
}

}  // namespace

absl::StatusOr<Findings> CheckAccess(const Deployment& mongodb, const Plan& plan) {
  TERRANE_ASSIGN_OR_RETURN(Findings findings, CheckRights(mongodb, plan));
  if (!RefuseFindings(kMongodb, findings, FindingLevel::kBeforeRun).ok()) return findings;
  const absl::StatusOr<std::string> sharding =
      mongodb.is_sharded ? std::string() : mongodb.connection.Command("admin", Builder().Append("shardingState", 1));
  if (absl::IsPermissionDenied(sharding.status()))
    findings.push_back({FindingLevel::kNote,
                        "without clusterMonitor, the tool cannot see whether this replica set is a shard",
                        "if it is one, name a mongos in the URI"});
  if (NumberAt(sharding.value_or(""), "enabled") != 0)
    findings.push_back(
        {FindingLevel::kBeforeRun, "this replica set is a part of a sharded cluster", "name a mongos in the URI"});
  TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> databases, mongodb.Databases());
  for (const std::string& database : databases) {
    if (!plan.write_block || plan.CoversDatabase(database) || plan.leave_out.contains(database)) continue;
    findings.push_back(
        {FindingLevel::kBeforeSwitch,
         StrCat("the switch also blocks the writes to the database ", database, ", which is not copied"),
         StrCat("add ", Quoted(database), R"( to "databases" or to "leave_out". Or set "write_block": false, )",
                "and stop the writers yourself")});
  }
  return findings;
}

absl::StatusOr<Findings> CheckPlan(const Deployment& mongodb, client::Client* terrane, const Plan& plan,
                                   const State& state) {
  TERRANE_ASSIGN_OR_RETURN(Findings findings, CheckAccess(mongodb, plan));
  if (!RefuseFindings(kMongodb, findings, FindingLevel::kBeforeRun).ok()) return findings;
  TERRANE_ASSIGN_OR_RETURN(const Findings of_oplog, CheckOplog(mongodb, plan));
  Append(of_oplog, &findings);
  TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> databases, mongodb.Databases());
  for (const std::string& database : plan.databases) {
    if (std::ranges::count(databases, database) == 0 && !state.marked)
      findings.push_back(
          {FindingLevel::kBeforeRun, "MongoDB has no database " + database,
           StrCat(R"(correct "databases"; it has )", databases.empty() ? "none" : absl::StrJoin(databases, ", "))});
  }
  TERRANE_ASSIGN_OR_RETURN(const Catalog catalog, mongodb.ReadCatalog(plan));
  if (catalog.size() > kMostCollections)
    findings.push_back({FindingLevel::kBeforeRun,
                        StrCat("a cutover takes at most ", tools::Count(kMostCollections), " collections"),
                        R"(name fewer "databases")"});
  for (const auto& [name, schema] : catalog) {
    for (const Lack& lack : schema.lacks) findings.push_back(lack.AsFinding());
  }
  Append(NotesOnTimeSeries(mongodb, plan, catalog), &findings);
  if (terrane != nullptr) {
    TERRANE_ASSIGN_OR_RETURN(const Findings of_terrane, CheckTerrane(*terrane, plan, catalog, state));
    Append(of_terrane, &findings);
  }
  TERRANE_ASSIGN_OR_RETURN(const Findings of_entries, CheckLeaveOut(mongodb, terrane, plan));
  Append(of_entries, &findings);
  if (plan.write_block) Append(CheckPassingUsers(mongodb), &findings);
  if (plan.users) {
    TERRANE_ASSIGN_OR_RETURN(const UserCopies users, ReadUsers(mongodb, terrane, plan, state.users));
    Append(users.findings, &findings);
  } else if (HasAccessControl(mongodb).value_or(false)) {
    findings.push_back(
        {FindingLevel::kNote, "the users are not copied", R"(to copy them, set "users": true in the plan)"});
  }
  return findings;
}

}  // namespace terrane::cutover::mongodb
