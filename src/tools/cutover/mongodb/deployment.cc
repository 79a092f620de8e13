#include "tools/cutover/mongodb/deployment.h"

#include <set>

#include "common/base/status.h"

namespace terrane::cutover::mongodb {

using document::Builder;

absl::StatusOr<Deployment> Deployment::Of(MongoConnection& connection) {
  constexpr int64_t kWireVersionOf6 = 17, kWireVersionOf7 = 21;
  TERRANE_ASSIGN_OR_RETURN(const std::string hello, connection.Command("admin", Builder().Append("isMaster", 1)));
  const bool is_sharded = TextAt(hello, "msg") == "isdbgrid";
  TERRANE_ASSIGN_OR_RETURN(const std::string build, connection.Command("admin", Builder().Append("buildInfo", 1)));
  if (document::FindDirect(build, "terraneVersion"))
    return InvalidArgument("source: that server is a Terrane, not a MongoDB");
  if (NumberAt(hello, "maxWireVersion") < kWireVersionOf6)
    return FailedPrecondition(
        "MongoDB is older than 6.0. Upgrade it, or stop the application and use `terrane import`");
  if (!is_sharded && TextAt(hello, "setName").empty())
    return FailedPrecondition(
        "MongoDB is a standalone server, which has no oplog. Start it with --replSet rs, and run "
        "rs.initiate(); one member is enough");
  return Deployment{connection, is_sharded, NumberAt(hello, "maxWireVersion") >= kWireVersionOf7};
}

absl::StatusOr<std::vector<std::string>> Deployment::Databases() const {
  TERRANE_ASSIGN_OR_RETURN(const std::string list,
                           connection.Command("admin", Builder().Append("listDatabases", 1).Append("nameOnly", true)));
  std::vector<std::string> names;
  for (const document::Field& entry : document::Fields(DocumentAt(list, "databases"))) {
    const std::string_view name = entry.value.IsContainer() ? TextAt(entry.value.AsDocument(), "name") : "";
    if (Plan().CoversDatabase(name)) names.emplace_back(name);
  }
  return names;
}

absl::StatusOr<std::vector<std::string>> Deployment::FindAll(std::string_view database, std::string_view collection,
                                                             const Builder& filter) const {
  return connection.ReadAll(database, Builder().Append("find", collection).Append("filter", filter));
}

absl::StatusOr<std::vector<std::string>> Deployment::Operations(const Builder& filter) const {
  const auto pipeline =
      document::ArrayBuilder()
          .Add(Builder().Append("$currentOp", Builder().Append("allUsers", true).Append("idleSessions", true)))
          .Add(Builder().Append("$match", filter));
  return connection.ReadAll("admin",
                            Builder().Append("aggregate", 1).Append("pipeline", pipeline).Append("cursor", Builder()));
}

absl::StatusOr<Catalog> Deployment::ReadCatalog(const Plan& plan) const {
  std::map<std::string, std::string, std::less<>> sharding;
  std::set<std::string, std::less<>> with_zones;
  if (is_sharded) {
    TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> entries, FindAll("config", "collections"));
    for (const std::string& entry : entries) sharding.emplace(TextAt(entry, "_id"), entry);
    TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> zones, FindAll("config", "tags"));
    for (const std::string& zone : zones) with_zones.emplace(TextAt(zone, "ns"));
  }
  TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> databases, Databases());
  Catalog catalog;
  for (const std::string& database : databases) {
    if (!plan.CoversDatabase(database)) continue;
    TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> entries,
                             connection.ReadAll(database, Builder().Append("listCollections", 1)));
    std::map<std::string_view, std::string_view> by_name;
    for (const std::string& entry : entries) by_name[TextAt(entry, "name")] = entry;
    for (const std::string& entry : entries) {
      const std::string name = StrCat(database, ".", TextAt(entry, "name"));
      if (!plan.Covers(name)) continue;
      const bool is_series = TextAt(entry, "type") == "timeseries";
      const std::string stored = StrCat(is_series ? kBucketsPrefix : "", TextAt(entry, "name"));
      const std::string sharded = StrCat(database, ".", stored);
      MongodbCollection collection{database, entry, {}, sharding[sharded], with_zones.contains(sharded)};
      if (is_series && shows_buckets && by_name.contains(stored)) collection.buckets = by_name[stored];
      if (TextAt(entry, "type") != "view" && !TextAt(entry, "name").starts_with("system.")) {
        auto indexes = connection.ReadAll(
            database, Builder().Append("listIndexes", TextAt(entry, "name")).Append("includeBuildUUIDs", true));
        // It may have another name by now, and then no other collection must be taken for dropped.
        if (absl::IsNotFound(indexes.status())) return Aborted(name, " was dropped or renamed just now");
        TERRANE_ASSIGN_OR_RETURN(collection.indexes, std::move(indexes));
      }
      catalog[name] = SchemaOf(collection, plan);
    }
  }
  return catalog;
}

}  // namespace terrane::cutover::mongodb
