// The commands for custom roles.
#include <algorithm>

#include "cluster/access/built_in_roles.h"
#include "cluster/access/mongo_roles.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/users/user_lookup.h"

namespace terrane::mongo {
namespace {

// Roles of the database admin are those of the cluster.
std::string_view PlaceOfRoles(const Command& command) {
  return command.request.database == "admin" ? "" : command.request.database;
}

v1::RoleChange BeginRoleChange(Command& command, v1::RoleChange::Kind kind) {
  v1::RoleChange change;
  change.set_kind(kind);
  change.set_name(std::string(command.arguments.Text(command.name)));
  change.set_database(std::string(PlaceOfRoles(command)));
  return change;
}

access::Privileges ReadPrivileges(Command& command) {
  const std::string_view given = command.arguments.Array("privileges");
  absl::StatusOr<access::Privileges> privileges = access::PrivilegesOfMongo(given.empty() ? kEmptyDocument : given);
  command.arguments.Fail(privileges.status());
  return std::move(privileges).value_or(access::Privileges());
}

Task SendRoleChange(Command& command, const v1::RoleChange& change) {
  v1::ChangeRoleRequest request;
  v1::UserChangeResponse response;
  *request.mutable_change() = change;
  const bool may_restrict = command.name == "createRole" || command.name == "updateRole";
  if (may_restrict) request.mutable_change()->set_restrictions(ReadRestrictions(command));
  if (!may_restrict) command.arguments.Refuse({"authenticationRestrictions"});
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  co_return co_await CallAdmin(command, request, &response);
}

// Reads the one of `privileges` and `roles` that the name of the command asks for.
void ReadPartOfRole(Command& command, access::Privileges* privileges, access::Roles* roles) {
  const bool of_privileges = command.name.find("Privileges") != std::string_view::npos;
  command.arguments.Require(of_privileges ? "privileges" : "roles");
  if (of_privileges) *privileges = ReadPrivileges(command);
  if (!of_privileges) *roles = ReadRoles(command);
}

Task FetchCustomRoles(Command& command, access::CustomRoles* roles) {
  v1::ListRolesRequest request;
  v1::ListRolesResponse response;
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &response));
  for (const v1::CustomRole& role : response.roles()) (*roles)[{role.database(), role.name()}] = role;
  co_return absl::OkStatus();
}

access::Roles AskedRoles(const Command& command, const access::CustomRoles& custom, bool with_built_in) {
  access::Roles roles;
  const std::string_view place = PlaceOfRoles(command);
  if (!command.value.IsNumber()) {
    const std::string all = command.value.type() == Type::kArray ? std::string(command.value.AsDocument())
                                                                 : ArrayBuilder().Add(command.value).Finish();
    for (const Field& one : Fields(all)) {
      const auto named = access::RolesOfMongo(ArrayBuilder().Add(one.value).Finish(), command.request.database);
      if (named.ok()) roles.MergeFrom(*named);
    }
    return roles;
  }
  for (const auto& [key, role] : custom) {
    if (role.database() == place) *roles.Add() = access::NamedRole(role.name(), place);
  }
  for (const access::BuiltInRole& known : access::BuiltInRoles()) {
    if (with_built_in && !known.in_database.empty()) *roles.Add() = access::RoleOf(known, command.request.database);
    if (with_built_in && place.empty()) *roles.Add() = access::RoleOf(known, "");
  }
  if (with_built_in && command.FollowsMongoDb() && !custom.contains({std::string(place), access::kShardingRole}))
    *roles.Add() = access::NamedRole(access::kShardingRole, place);
  return roles;
}

// `own` is null for a built-in role.
Builder DescribeRole(const v1::UserRole& role, const v1::CustomRole* own, const access::CustomRoles& custom,
                     access::RoleRights rights, bool with_privileges) {
  Builder info = access::MongoRole(role);
  if (own != nullptr) info.Append("_id", StrCat(role.database().empty() ? "admin" : role.database(), ".", role.name()));
  const access::Roles included = own != nullptr ? own->roles() : access::Roles();
  info.Append("isBuiltin", own == nullptr).Append("roles", access::MongoRoles(included));
  info.Append("inheritedRoles", access::MongoRoles(access::WithIncluded(included, custom)));
  if (!with_privileges) return info;
  const access::Privileges all = access::Grants(access::Roles(&role, &role + 1), custom, rights).List();
  info.Append("privileges", access::MongoPrivileges(own != nullptr ? own->privileges() : all));
  return info.Append("inheritedPrivileges", access::MongoPrivileges(all));
}

}  // namespace

Task CreateRole(Command& command) {
  v1::RoleChange change = BeginRoleChange(command, v1::RoleChange::CREATE);
  command.arguments.Require("privileges");
  command.arguments.Require("roles");
  *change.mutable_grant_privileges() = ReadPrivileges(command);
  *change.mutable_grant_roles() = ReadRoles(command);
  co_return co_await SendRoleChange(command, change);
}

Task UpdateRole(Command& command) {
  v1::RoleChange change = BeginRoleChange(command, v1::RoleChange::UPDATE);
  change.set_revoke_all_privileges(command.arguments.Any("privileges").has_value());
  change.set_revoke_all_roles(command.arguments.Any("roles").has_value());
  if (!change.revoke_all_privileges() && !change.revoke_all_roles() &&
      !command.arguments.Any("authenticationRestrictions"))
    command.arguments.Fail(Error(Code::kBadValue, "updateRole needs privileges, roles or authenticationRestrictions"));
  *change.mutable_grant_privileges() = ReadPrivileges(command);
  *change.mutable_grant_roles() = ReadRoles(command);
  co_return co_await SendRoleChange(command, change);
}

Task DropRole(Command& command) {
  const v1::RoleChange change = BeginRoleChange(command, v1::RoleChange::DROP);
  co_return co_await SendRoleChange(command, change);
}

Task DropAllRoles(Command& command) {
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  const std::shared_ptr<const access::CustomRoles> custom = command.shared.proxy.guard->users().custom_roles();
  int32_t dropped = 0;
  for (const auto& entry : *custom) {
    if (entry.second.database() != PlaceOfRoles(command)) continue;
    v1::RoleChange change;
    change.set_kind(v1::RoleChange::DROP);
    change.set_name(entry.second.name());
    change.set_database(entry.second.database());
    const absl::Status status = co_await SendRoleChange(command, change);
    if (!status.ok() && !absl::IsNotFound(status)) co_return status;
    dropped += status.ok() ? 1 : 0;
  }
  command.reply.Append("n", dropped);
  co_return absl::OkStatus();
}

Task GrantToRole(Command& command) {
  v1::RoleChange change = BeginRoleChange(command, v1::RoleChange::UPDATE);
  ReadPartOfRole(command, change.mutable_grant_privileges(), change.mutable_grant_roles());
  co_return co_await SendRoleChange(command, change);
}

Task RevokeFromRole(Command& command) {
  v1::RoleChange change = BeginRoleChange(command, v1::RoleChange::UPDATE);
  ReadPartOfRole(command, change.mutable_revoke_privileges(), change.mutable_revoke_roles());
  co_return co_await SendRoleChange(command, change);
}

Task RolesInfo(Command& command) {
  const bool with_privileges = command.arguments.Flag("showPrivileges");
  const bool with_built_in = command.arguments.Flag("showBuiltinRoles");
  const bool with_restrictions = command.arguments.Flag("showAuthenticationRestrictions");
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  access::CustomRoles custom;
  TERRANE_CO_RETURN_IF_ERROR(co_await FetchCustomRoles(command, &custom));
  const auto rights = command.FollowsMongoDb() ? access::RoleRights::kOfMongo : access::RoleRights::kOfTerrane;
  ArrayBuilder roles;
  for (const v1::UserRole& role : AskedRoles(command, custom, with_built_in)) {
    const auto own = custom.find({role.database(), role.name()});
    if (own == custom.end() && access::FindBuiltIn(role) == nullptr && !access::IsShardingRole(role)) continue;
    Builder info = DescribeRole(role, own == custom.end() ? nullptr : &own->second, custom, rights, with_privileges);
    if (with_restrictions) {
      const std::string_view direct = own == custom.end() ? std::string_view() : own->second.restrictions();
      info.Append("authenticationRestrictions", InheritedRestrictions(direct, {}, custom));
      info.Append("inheritedAuthenticationRestrictions",
                  InheritedRestrictions("", access::Roles(&role, &role + 1), custom));
    }
    roles.Add(info);
  }
  command.reply.Append("roles", roles);
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
