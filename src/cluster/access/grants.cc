#include "cluster/access/grants.h"

#include <array>
#include <vector>

#include "cluster/access/built_in_roles.h"
#include "cluster/access/user_names.h"
#include "cluster/workload/filter_shape.h"
#include "common/base/status.h"

namespace terrane::access {
namespace {

// The built-in role to name in a refusal.
v1::UserRole LeastRoleFor(const Need& need, RoleRights rights) {
  v1::UserRole role;
  for (const std::string_view database : {need.database, std::string_view()}) {
    for (const v1::UserRole::Kind kind : {v1::UserRole::READ, v1::UserRole::READ_WRITE, v1::UserRole::ADMIN}) {
      role.set_kind(kind);
      role.set_database(std::string(database));
      if (Grants(Roles(&role, &role + 1), {}, rights).Allow(need)) return role;
    }
  }
  return role;
}

}  // namespace

Grants::Grants(const Roles& roles, const CustomRoles& custom, RoleRights rights) {
  const bool of_mongo = rights == RoleRights::kOfMongo;
  for (const v1::UserRole& role : WithIncluded(roles, custom)) {
    if (const BuiltInRole* const built_in = FindBuiltIn(role)) {
      const Actions kept = of_mongo ? ~built_in->not_in_mongo : action::kAll;
      Add(role.database(), "", (built_in->on_database & kept) | (of_mongo ? built_in->only_in_mongo : 0));
      if (!role.database().empty()) continue;
      Add("", "", built_in->on_cluster == action::kAll ? action::kAll : built_in->on_cluster & kept);
      Add("config", "", built_in->on_config);
      if (of_mongo) Add("local", "", built_in->on_config);
    } else if (const auto known = custom.find({role.database(), role.name()}); known != custom.end()) {
      for (const v1::Privilege& privilege : known->second.privileges()) {
        const Actions valid = privilege.cluster() ? action::kOnCluster : action::kOnDatabases;
        for (const std::string& name : privilege.actions())
          Add(privilege.database(), privilege.collection(), ActionNamed(name).value_or(0) & valid);
      }
    } else if (IsShardingRole(role)) {
      Add(role.database(), "", kActionsOfShardingRole);
    }
  }
  if (!of_mongo || AllowAll() || !AdministersUsers(roles)) return;
  for (const char* collection : {"system.users", "system.roles"}) Add(kAdminDatabase, collection, action::kFind);
}

Grants Grants::ForFirstUser() {
  Grants grants;
  grants.Add("", "", action::kGrantRole | action::kConfigureReplicas | action::kReplSetGetStatus);
  grants.Add(kAdminDatabase, "", action::kCreateUser | action::kCreateRole);
  grants.Add(kExternalDatabase, "", action::kCreateUser);
  return grants;
}

void Grants::Add(const std::string& database, const std::string& collection, Actions actions) {
  if (actions != 0) (database.empty() && collection.empty() ? everywhere_ : places_[database][collection]) |= actions;
}

Actions Grants::On(std::string_view database, std::string_view collection) const {
  Actions actions = everywhere_;
  if (database.empty()) return actions;
  for (const std::string_view name : {database, std::string_view()}) {
    const auto collections = places_.find(name);
    if (collections == places_.end()) continue;
    for (const std::string_view part : {collection, std::string_view()}) {
      if (const auto found = collections->second.find(part); found != collections->second.end())
        actions |= found->second;
    }
  }
  return actions;
}

Actions Grants::Within(std::string_view database) const {
  Actions actions = everywhere_;
  for (const auto& [name, collections] : places_) {
    if (!database.empty() && !name.empty() && name != database) continue;
    for (const auto& [collection, granted] : collections) actions |= granted;
  }
  return actions;
}

bool Grants::Allow(const Need& need) const {
  if ((everywhere_ & need.actions) == need.actions) return true;
  const Actions granted =
      need.actions & (need.kind == Need::Kind::kSomewhere ? Within(need.database) : On(need.database, need.collection));
  return need.kind == Need::Kind::kAll ? granted == need.actions : granted != 0;
}

Privileges Grants::List() const {
  Privileges list;
  const auto add = [&list](bool cluster, const std::string& database, const std::string& collection, Actions actions) {
    if (NamesOf(actions).empty()) return;
    v1::Privilege& privilege = *list.Add();
    privilege.set_cluster(cluster);
    privilege.set_database(database);
    privilege.set_collection(collection);
    for (const std::string_view name : NamesOf(actions)) privilege.add_actions(std::string(name));
  };
  add(true, "", "", everywhere_ & ~action::kOnDatabases);
  add(false, "", "", everywhere_ & action::kOnDatabases);
  for (const auto& [database, collections] : places_) {
    for (const auto& [collection, actions] : collections) add(false, database, collection, actions);
  }
  return list;
}

absl::Status CheckRight(const v1::User& user, const Grants& grants, const Need& need, std::string_view what) {
  if (grants.Allow(need)) return absl::OkStatus();
  if (user.name().empty())
    return MakeStatus(absl::StatusCode::kPermissionDenied, what,
                      " requires authentication; first create a user in the database admin");
  std::string lacking;
  if (need.actions != action::kAll) {
    const Actions missing = need.actions & ~grants.On(need.database, need.collection);
    const bool of_cluster = need.database.empty() || (missing & action::kOnDatabases) == 0;
    lacking =
        StrCat("; the action ", NamesOf(missing).front(), " on ", of_cluster ? "the whole cluster" : need.database,
               of_cluster || need.collection.empty() ? "" : StrCat(".", need.collection), " is missing");
  }
  return MakeStatus(absl::StatusCode::kPermissionDenied, "user ", user.name(), " may not run ", what,
                    ": it needs the role ", workload::Excerpt(RoleText(LeastRoleFor(need, RoleRightsOf(user)))),
                    ", and the user has ", RolesText(user.roles()), workload::Excerpt(lacking));
}

}  // namespace terrane::access
