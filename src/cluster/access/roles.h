// Roles and privileges as people write them, and which of them are valid. Pure.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "cluster/access/actions.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::access {

using Roles = google::protobuf::RepeatedPtrField<v1::UserRole>;
using Privileges = google::protobuf::RepeatedPtrField<v1::Privilege>;
using CustomRoles = std::map<std::pair<std::string, std::string>, v1::CustomRole>;  // by database and name

bool SameRole(const v1::UserRole& a, const v1::UserRole& b);
bool HasRole(const Roles& roles, const v1::UserRole& role);
v1::UserRole NamedRole(std::string_view name, std::string_view database);
// Whether they have admin or userAdmin for the whole cluster, and so can get any other role.
bool AdministersUsers(const Roles& roles);
// These roles and all that they include, each once.
Roles WithIncluded(const Roles& roles, const CustomRoles& custom);

// "readWrite:shop" is a role for one database, "readWrite" one for the cluster. An unknown name is a custom role.
absl::StatusOr<v1::UserRole> ParseRole(std::string_view text);
std::string RoleText(const v1::UserRole& role);
// "read, readWrite:shop", or "no role".
std::string RolesText(const Roles& roles);
// "find,insert:shop.orders". The place may also be "shop", "*", "*.orders" or "cluster".
absl::StatusOr<v1::Privilege> ParsePrivilege(std::string_view text);
std::string PrivilegeText(const v1::Privilege& privilege);

// All return kInvalidArgument with what is allowed.
absl::Status CheckRoles(const Roles& roles);
absl::Status CheckRoleChange(const v1::RoleChange& change);
absl::Status CheckUserName(std::string_view name);
// It may be empty.
absl::Status CheckDatabaseOfUser(std::string_view database);

}  // namespace terrane::access
