// Users for tests of logins and rights.
#pragma once

#include <initializer_list>
#include <string>
#include <string_view>

#include "cluster/access/passwords.h"
#include "cluster/access/roles.h"
#include "terrane/v1/metadata.pb.h"

namespace terrane::access {

// `password` may be empty.
inline v1::User UserWith(const std::string& name, std::initializer_list<std::string_view> roles,
                         std::string_view password = "") {
  v1::User user;
  user.set_name(name);
  for (const std::string_view role : roles) *user.add_roles() = ParseRole(role).value();
  if (!password.empty()) *user.mutable_keys() = MakePasswordKeys(password).value();
  return user;
}

inline v1::WatchEvent SnapshotWith(uint64_t revision, std::initializer_list<v1::User> users) {
  v1::WatchEvent event;
  event.set_snapshot(true);
  event.set_revision(revision);
  for (const v1::User& user : users) *event.mutable_users()->add_users() = user;
  return event;
}

}  // namespace terrane::access
