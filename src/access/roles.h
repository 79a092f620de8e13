// Roles, and what they allow. Each level includes those before it. Pure.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::access {

using Roles = google::protobuf::RepeatedPtrField<v1::UserRole>;

enum class Level {
  kFree,   // also before a login
  kLogin,  // any user
  kRead,
  kWrite,
  kAdmin,
};

struct Need {
  Level level = Level::kAdmin;
  std::string_view database;  // empty: the whole cluster
};

// The part of "shop.orders" before the first dot.
inline std::string_view DatabaseIn(std::string_view collection) {
  return collection.substr(0, collection.find('.'));
}

bool Allows(const Roles& roles, const Need& need);
inline bool IsClusterAdmin(const Roles& roles) {
  return Allows(roles, Need());
}
// OK, or kPermissionDenied with the role that is missing. `what` names the command.
absl::Status CheckRight(const v1::User& user, const Need& need, std::string_view what);

// "readWrite:shop" is a role for one database, "readWrite" one for the cluster.
absl::StatusOr<v1::UserRole> ParseRole(std::string_view text);
std::string RoleText(const v1::UserRole& role);
// "read, readWrite:shop", or "no role".
std::string RolesText(const Roles& roles);

// Both return kInvalidArgument with what is allowed.
absl::Status CheckRoles(const Roles& roles);
absl::Status CheckUserName(std::string_view name);

}  // namespace terrane::access
