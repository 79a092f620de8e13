// The rights that a request needs while it runs, because they depend on the documents that it meets. Pure.
#pragma once

#include <string>
#include <string_view>

#include "cluster/access/grants.h"
#include "net/frames/call.h"

namespace terrane::access {

// Immutable.
class UserRights : public frames::UserRoles {
 public:
  UserRights(std::string roles_variable, Grants grants);
  // Null: the call is null, or has no user.
  static const UserRights* Of(const frames::Call* call) {
    return call == nullptr ? nullptr : static_cast<const UserRights*>(call->user_roles().get());
  }

  const Grants& grants() const { return grants_; }
  // `place` is as in Need::On.
  bool MayRead(std::string_view place) const { return grants_.Allow(Need::On(place, action::kFind)); }
  // The positions of streams in kStreamCollection are only for users who may read their scopes. This BSON filter leaves out
  // the others. Empty: the user may read every scope, or has no right in that database.
  const std::string& visible_positions() const { return visible_positions_; }

 private:
  const Grants grants_;
  const std::string visible_positions_;
};

}  // namespace terrane::access
