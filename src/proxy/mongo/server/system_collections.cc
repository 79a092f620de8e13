#include "proxy/mongo/server/system_collections.h"

#include <algorithm>

#include "proxy/mongo/server/replica_set.h"

namespace terrane::mongo {
namespace {

// mongodump takes users and roles along if they are listed, and mongorestore then wants their version.
std::vector<std::string_view> SystemCollectionsOfAdmin(const Command& command) {
  const access::UserDirectory& users = command.shared.proxy.guard->users();
  std::vector<std::string_view> names;
  if (!command.FollowsMongoDb()) return names;
  if (!users.custom_roles()->empty()) names.emplace_back("system.roles");
  if (users.HasUsers()) names.emplace_back("system.users");
  names.emplace_back("system.version");
  return names;
}

std::vector<std::string_view> SystemCollectionsOf(const Command& command) {
  const std::string_view database = command.request.database;
  const Pose pose = command.shared.topology.pose();
  if (database == "admin") return SystemCollectionsOfAdmin(command);
  if (database == "local" && pose == Pose::kReplicaSet) return {"system.replset"};
  if (database != "config" || pose != Pose::kMongos) return {};
  return {"changelog", "chunks", "collections", "databases", "mongos", "settings", "shards", "tags", "version"};
}

}  // namespace

absl::Status RefuseOplog(const Command& command) {
  if (command.collection != "local.oplog.rs" || command.shared.topology.pose() == Pose::kStandalone ||
      !command.FollowsMongoDb())
    return absl::OkStatus();
  return Error(Code::kCommandNotSupported,
               "Terrane has no local.oplog.rs. Read changes from change streams, such as db.watch()");
}

absl::Status ReadLocalCollection(const Command& command, Documents* documents) {
  if (command.collection == "local.system.replset" && command.shared.topology.pose() == Pose::kReplicaSet)
    documents->push_back(ReplicaSetConfig(command.shared).Finish());
  return RefuseOplog(command);
}

bool IsListedSystemCollection(const Command& command) {
  const auto is_it = [&](std::string_view name) {
    return command.collection == StrCat(command.request.database, ".", name);
  };
  return command.FollowsMongoDb() && std::ranges::any_of(SystemCollectionsOf(command), is_it);
}

void ListSystemCollections(const Command& command, access::Actions actions, bool name_only, Documents* entries) {
  const std::string_view database = command.request.database;
  for (const std::string_view name : SystemCollectionsOf(command)) {
    const bool is_stored = command.shared.proxy.routes->Get()->FindCollection(StrCat(database, ".", name)) != nullptr;
    if (is_stored || !command.account().grants.Allow({actions, database, name, access::Need::Kind::kOne})) continue;
    Builder entry = Object("name", name).Append("type", "collection");
    if (!name_only) entry.Append("options", Builder()).Append("info", Object("readOnly", false));
    entries->push_back(entry.Finish());
  }
}

}  // namespace terrane::mongo
