#include "tools/cutover/mongodb/users.h"

#include <algorithm>
#include <map>

#include "cluster/access/built_in_roles.h"
#include "cluster/access/grants.h"
#include "cluster/access/login_mode.h"
#include "cluster/access/mongo_roles.h"
#include "cluster/access/user_copy.h"
#include "common/limits/compatibility.h"
#include "terrane/v1/backup.pb.h"

namespace terrane::cutover::mongodb {
namespace {

absl::StatusOr<UserTarget> ReadUserTarget(client::Client& terrane, const v1::ListUsersResponse& present,
                                          const std::vector<std::string>& copied) {
  TERRANE_ASSIGN_OR_RETURN(const v1::ListSettingsResponse list, terrane.ListSettings());
  const auto is = [&list](const std::string& name, const char* value) {
    return list.settings().contains(name) && list.settings().at(name) == value;
  };
  UserTarget target{is(kCompatibilitySetting, kCompatibleWithMongoDb), is(access::kSha1Setting, "on")};
  for (const v1::UserInfo& user : present.users()) {
    const std::string name = access::FullUserName(user.name(), user.database());
    if (std::ranges::count(copied, name) > 0) continue;
    target.taken.push_back(name);
    // A user of the cluster and one of admin cannot have the same name.
    if (user.database().empty()) target.taken.push_back(access::FullUserName(name, access::kAdminDatabase));
    if (user.database() == access::kAdminDatabase) target.taken.push_back(user.name());
  }
  return target;
}

// Without those that Terrane would refuse, or not restrict as MongoDB does.
access::CustomRoles TranslateRoles(const std::vector<std::string>& entries) {
  access::CustomRoles roles;
  for (const std::string& entry : entries) {
    const absl::StatusOr<v1::CustomRole> role = access::CustomRoleOfMongo(entry);
    if (!role.ok() || !access::RestrictionsOfMongo(entry).empty()) continue;
    v1::RoleChange change;
    change.set_name(role->name());
    change.set_database(role->database());
    *change.mutable_grant_privileges() = role->privileges();
    if (access::CheckRoleChange(change).ok()) roles[{role->database(), role->name()}] = *role;
  }
  return roles;
}

// Adds the custom roles that it needs to `needed`. False: Terrane cannot have one of them.
bool TakeCustomRoles(const v1::UserRole& granted, const access::CustomRoles& known, access::CustomRoles* needed) {
  access::CustomRoles own;
  for (const v1::UserRole& role : access::WithIncluded(access::Roles(&granted, &granted + 1), known)) {
    if (access::FindBuiltIn(role) != nullptr) continue;
    const auto custom = known.find({role.database(), role.name()});
    if (custom == known.end()) return false;
    own.insert(*custom);
  }
  needed->merge(own);
  return true;
}

// A role that exists stays as it is, because other users may depend on it.
absl::Status FindDifferentRoles(client::Client& terrane, UserCopies* copies) {
  if (copies->roles.empty()) return absl::OkStatus();
  v1::ListRolesResponse list;
  TERRANE_RETURN_IF_ERROR(terrane.Administer(v1::ListRolesRequest(), &list));
  access::CustomRoles wanted;
  for (const v1::CustomRole& role : copies->roles) wanted[{role.database(), role.name()}] = role;
  access::CustomRoles present = wanted;
  for (const v1::CustomRole& role : list.roles()) present[{role.database(), role.name()}] = role;
  for (const v1::CustomRole& role : copies->roles) {
    const v1::UserRole named = access::NamedRole(role.name(), role.database());
    const access::Roles one(&named, &named + 1);
    if (access::Grants(one, wanted) == access::Grants(one, present)) continue;
    copies->findings.push_back({Finding::Level::kBeforeRun,
                                StrCat("Terrane has another role ", access::RoleText(named)),
                                "terrane role drop " + access::RoleText(named)});
  }
  return absl::OkStatus();
}

}  // namespace

std::string OwnUser(std::string_view connection_status) {
  const std::string_view user = DocumentAt(DocumentAt(connection_status, "authInfo.authenticatedUsers"), "0");
  return user.empty() ? "" : StrCat(TextAt(user, "db"), ".", TextAt(user, "user"));
}

UserCopies TranslateUsers(const std::vector<std::string>& entries, const Plan& plan, const std::string& own,
                          const UserTarget& target, const std::vector<std::string>& role_entries) {
  UserCopies copies;
  const access::CustomRoles custom = TranslateRoles(role_entries);
  access::CustomRoles needed;
  // Returns whether the operator has still to decide.
  const auto lacks = [&](const std::string& entry, const std::string& why) {
    if (!plan.leave_out.contains(entry)) copies.findings.push_back(Lack{entry, why}.AsFinding());
    return !plan.leave_out.contains(entry);
  };
  std::map<std::string, std::string> titles;  // by the name
  for (const std::string& entry : entries) {
    v1::User copy = access::UserOfMongo(entry, target.has_databases);
    const std::string name = copy.name(), id = StrCat(TextAt(entry, "db"), ".", TextAt(entry, "user")),
                      title = "user " + id;
    if (id == own) copies.findings.push_back({.text = title + " is the tool's own, and is not copied"});
    if (id == own || plan.leave_out.contains(title)) continue;
    const bool can_log_in = copy.has_keys() || (copy.has_sha1_keys() && target.allows_sha1);
    if (!can_log_in && lacks(title, "it has no password for SCRAM-SHA-256. Setting the password again gives it one"))
      continue;
    if (std::ranges::count(target.taken, name) > 0 && lacks(title, "Terrane has a user with this name")) continue;
    if (!titles.emplace(name, title).second && lacks(title, StrCat("Terrane cannot tell it from the ", titles[name])))
      continue;
    if (!access::RestrictionsOfMongo(entry).empty() &&
        lacks(title + " authenticationRestrictions",
              "their addresses may not fit Terrane. Set them there with updateUser"))
      continue;
    v1::User& user = copies.users.emplace_back(std::move(copy));
    for (const document::Field& element : document::Fields(DocumentAt(entry, "roles"))) {
      const std::string_view granted = element.value.IsContainer() ? element.value.AsDocument() : "";
      const std::string_view role = TextAt(granted, "role"), database = TextAt(granted, "db");
      const std::string part = StrCat(title, " role ", database, ".", role);
      if (plan.leave_out.contains(part)) continue;
      const absl::StatusOr<v1::UserRole> known = access::RoleOfMongo(role, database);
      if (known.ok() &&
          ((target.has_databases && access::IsShardingRole(*known)) || TakeCustomRoles(*known, custom, &needed))) {
        *user.add_roles() = *known;
      } else {
        const bool is_custom = std::ranges::any_of(role_entries, [&](const std::string& one) {
          return TextAt(one, "role") == role && TextAt(one, "db") == database;
        });
        lacks(part, is_custom
                        ? "it, or a role that it includes, has authenticationRestrictions or rights that Terrane lacks"
                        : "Terrane has no such role");
      }
    }
  }
  for (const auto& [name, role] : needed) copies.roles.push_back(role);
  return copies;
}

absl::StatusOr<UserCopies> ReadUsers(const Deployment& mongodb, client::Client* terrane, const Plan& plan,
                                     const std::vector<std::string>& copied) {
  TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> entries, mongodb.FindAll("admin", "system.users"));
  TERRANE_ASSIGN_OR_RETURN(const std::string status,
                           mongodb.connection.Command("admin", document::Builder().Append("connectionStatus", 1)));
  v1::ListUsersResponse present;
  UserTarget target;
  if (terrane != nullptr) {
    TERRANE_RETURN_IF_ERROR(terrane->Administer(v1::ListUsersRequest(), &present));
    TERRANE_ASSIGN_OR_RETURN(target, ReadUserTarget(*terrane, present, copied));
  }
  // Without the right to read them, each custom role is reported as missing.
  const absl::StatusOr<std::vector<std::string>> roles = mongodb.FindAll("admin", "system.roles");
  UserCopies copies =
      TranslateUsers(entries, plan, OwnUser(status), target, roles.value_or(std::vector<std::string>()));
  if (terrane != nullptr) TERRANE_RETURN_IF_ERROR(FindDifferentRoles(*terrane, &copies));
  if (terrane == nullptr || !present.users().empty() || copies.users.empty()) return copies;
  return UserCopies{
      .findings = {{Finding::Level::kBeforeRun, "Terrane has no users, and its first one would lock the tool out",
                    "terrane user create admin --role admin"}}};
}

absl::Status WriteUsers(client::Client& terrane, const UserCopies& copies, const SessionParts& parts) {
  std::vector<std::string>& copied = parts.state->users;
  v1::UserChangeResponse response;
  std::vector<std::string> names;
  names.reserve(copies.users.size());
  for (const v1::User& user : copies.users) names.push_back(user.name());
  for (const std::string& name : copied) {
    if (std::ranges::count(names, name) > 0) continue;
    v1::DropUserRequest request;
    request.set_name(name);
    request.set_database("");  // the name is a full one
    if (absl::Status dropped = terrane.Administer(request, &response); !absl::IsNotFound(dropped))
      TERRANE_RETURN_IF_ERROR(Annotate(dropped, "user " + name));
  }
  if (std::exchange(copied, names) != names) TERRANE_RETURN_IF_ERROR(parts.store());
  v1::RestoreUsersRequest roles;
  v1::RestoreUsersResponse restored;
  roles.mutable_roles()->Add(copies.roles.begin(), copies.roles.end());
  if (!copies.roles.empty()) TERRANE_RETURN_IF_ERROR(terrane.Administer(roles, &restored));
  for (const v1::User& user : copies.users) {
    absl::Status status = terrane.Administer(access::UpdateToEqual(user), &response);
    if (absl::IsNotFound(status)) {
      v1::RestoreUsersRequest create;
      *create.add_users() = user;
      status = terrane.Administer(create, &restored);
    }
    TERRANE_RETURN_IF_ERROR(Annotate(status, "user " + user.name()));
  }
  return absl::OkStatus();
}

}  // namespace terrane::cutover::mongodb
