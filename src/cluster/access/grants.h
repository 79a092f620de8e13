// All that some roles allow together. Immutable and pure.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "cluster/access/roles.h"

namespace terrane::access {

// Whose rights the built-in roles give.
enum class RoleRights { kOfTerrane, kOfMongo };
inline RoleRights RoleRightsOf(const v1::User& user) {
  return user.database().empty() ? RoleRights::kOfTerrane : RoleRights::kOfMongo;
}

class Grants {
 public:
  Grants() = default;
  // A custom role that does not exist allows nothing.
  explicit Grants(const Roles& roles, const CustomRoles& custom = {}, RoleRights rights = RoleRights::kOfTerrane);
  // What a client needs to create the first user, and to begin a replica set.
  static Grants ForFirstUser();

  bool Allow(const Need& need) const;
  bool AllowAll() const { return everywhere_ == action::kAll; }
  Actions On(std::string_view database, std::string_view collection = "") const;
  // As MongoDB lists them.
  Privileges List() const;
  friend bool operator==(const Grants&, const Grants&) = default;

 private:
  using ByName = std::map<std::string, Actions, std::less<>>;
  void Add(const std::string& database, const std::string& collection, Actions actions);
  Actions Within(std::string_view database) const;

  Actions everywhere_ = 0;
  std::map<std::string, ByName, std::less<>> places_;  // by database and collection; "" is each
};

// OK, or kPermissionDenied with what is missing. `what` names the command.
absl::Status CheckRight(const v1::User& user, const Grants& grants, const Need& need, std::string_view what);

}  // namespace terrane::access
