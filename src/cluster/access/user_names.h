// A user belongs to the cluster or to a database. Its full name, "ann" or "ann@shop", is unique in the cluster. Pure.
#pragma once

#include <string>
#include <string_view>

#include "common/base/strings.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::access {

inline constexpr char kAdminDatabase[] = "admin";
inline constexpr char kExternalDatabase[] = "$external";  // of users without a password

inline std::string FullUserName(std::string_view name, std::string_view database) {
  return StrCat(name, database.empty() ? "" : "@", database);
}

// Without the database.
inline std::string ShortUserName(const v1::User& user) {
  return user.name().substr(0, user.name().size() - FullUserName("", user.database()).size());
}

inline bool HasPassword(const v1::User& user) {
  return user.has_keys() || user.has_sha1_keys();
}

struct MongoName {
  std::string user;
  std::string db;
};
// Drivers see the users of the cluster in admin.
inline MongoName MongoNameOf(const v1::User& user) {
  return {ShortUserName(user), user.database().empty() ? kAdminDatabase : user.database()};
}

}  // namespace terrane::access
