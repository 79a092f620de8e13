// Users, roles and privileges as MongoDB writes them, in commands and in admin.system.users. Pure. All BSON must be valid.
#pragma once

#include <string>
#include <string_view>

#include "cluster/access/roles.h"
#include "document/builder.h"
#include "net/frames/call.h"

namespace terrane::access {

// A name that is not built in is a custom role. kInvalidArgument: the role cannot be in this database.
absl::StatusOr<v1::UserRole> RoleOfMongo(std::string_view name, std::string_view database);
// An array of names, which stand for roles of `database`, and of {role, db}.
absl::StatusOr<Roles> RolesOfMongo(std::string_view array, std::string_view database);
// {role, db}
document::Builder MongoRole(const v1::UserRole& role);
document::ArrayBuilder MongoRoles(const Roles& roles);

inline constexpr std::string_view kUserRolesVariable = "USER_ROLES";
// Its value, an array.
std::string UserRolesValue(const Roles& roles);
// False only if no expression in it can use the variable.
bool MayUseUserRoles(std::string_view bson);
// The stages with this value in the place of the variable. Null: an empty array.
std::string WithUserRoles(std::string_view stages, const frames::UserRoles* reader = nullptr);

// An array of {resource, actions}. Privileges on time series are left out, because there are none.
absl::StatusOr<Privileges> PrivilegesOfMongo(std::string_view array);
document::ArrayBuilder MongoPrivileges(const Privileges& privileges);

// For a document of admin.system.roles.
absl::StatusOr<v1::CustomRole> CustomRoleOfMongo(std::string_view entry);
// For a document of admin.system.users, without its roles. Unless `in_database`, it becomes a user of the cluster.
v1::User UserOfMongo(std::string_view entry, bool in_database);
// The field `credentials` of such a document.
document::Builder MongoCredentials(const v1::User& user);
// Whether such a user or role may log in only from some addresses.
// As v1::User::restrictions; empty if there are none.
std::string_view RestrictionsOfMongo(std::string_view entry);

}  // namespace terrane::access
