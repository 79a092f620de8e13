// For tools that bring users over from MongoDB. Pure.
#pragma once

#include "cluster/access/passwords.h"
#include "cluster/access/user_names.h"
#include "terrane/v1/access.pb.h"

namespace terrane::access {

// Gives the existing user of this name the same password and roles.
inline v1::UpdateUserRequest UpdateToEqual(const v1::User& user) {
  v1::UpdateUserRequest update;
  update.set_name(ShortUserName(user));
  update.set_database(user.database());
  update.set_revoke_all(true);
  *update.mutable_grant() = user.roles();
  update.set_custom_data(user.custom_data());
  update.set_restrictions(user.restrictions());
  if (user.has_keys()) CopyKeys(user.keys(), update.mutable_credentials());
  if (user.has_sha1_keys()) CopyKeys(user.sha1_keys(), update.mutable_sha1_credentials());
  return update;
}

}  // namespace terrane::access
