// Commands for users and their roles.
#include <algorithm>

#include "access/roles.h"
#include "metadata/state/transition.h"

namespace terrane::metadata {
namespace {

// Each change sends all users to all proxies.
constexpr size_t kMostUsers = 10'000;

using access::HasRole;

void GrantRoles(const access::Roles& roles, v1::User* user) {
  for (const v1::UserRole& role : roles) {
    if (!HasRole(user->roles(), role)) *user->add_roles() = role;
  }
}

}  // namespace

absl::Status Transition::PutUser(const std::string& name, const v1::User* user) {
  const auto is_other_admin = [&](const auto& entry) {
    return entry.first != name && access::AdministersUsers(entry.second.roles());
  };
  if ((user == nullptr || !access::AdministersUsers(user->roles())) &&
      std::ranges::none_of(state_.users_, is_other_admin)) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  state_.users_.empty()
                      ? "the first user must have the role admin for the whole cluster, or userAdmin"
                      : StrCat(name, " is the last user with the role admin for the whole cluster, or userAdmin"));
  }
  if (user != nullptr) TERRANE_RETURN_IF_ERROR(CheckRolesExist(user->roles()));
  Change();
  if (user == nullptr) {
    state_.users_.erase(name);
  } else {
    state_.users_[name] = *user;
  }
  state_.WriteUsers(out_.delta.mutable_users());
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::CreateUser& command) {
  const std::string& name = command.user().name();
  if (state_.users_.contains(name))
    return Refuse(absl::StatusCode::kAlreadyExists, v1::ErrorDetail::USER_EXISTS,
                  StrCat("user ", name, " exists already"));
  if (state_.users_.size() >= kMostUsers) {
    return Refuse(absl::StatusCode::kResourceExhausted, v1::ErrorDetail::UNKNOWN,
                  StrCat("a cluster may have up to ", kMostUsers, " users"));
  }
  v1::User user = command.user();
  user.clear_roles();
  GrantRoles(command.user().roles(), &user);
  return PutUser(name, &user);
}

absl::Status Transition::Apply(const v1::MetadataCommand::UpdateUser& command) {
  const auto known = state_.users_.find(command.name());
  if (known == state_.users_.end())
    return Refuse(absl::StatusCode::kNotFound, v1::ErrorDetail::NO_SUCH_USER, StrCat("no user ", command.name()));
  const v1::User& before = known->second;
  for (const v1::UserRole& role : command.revoke()) {
    if (HasRole(before.roles(), role)) continue;
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat("user ", before.name(), " does not have the role ", access::RoleText(role), ", but ",
                         access::RolesText(before.roles())));
  }
  v1::User user = before;
  if (command.has_keys()) *user.mutable_keys() = command.keys();
  user.clear_roles();
  for (const v1::UserRole& role : before.roles()) {
    if (!command.revoke_all() && !HasRole(command.revoke(), role)) *user.add_roles() = role;
  }
  GrantRoles(command.grant(), &user);
  return PutUser(command.name(), &user);
}

absl::Status Transition::Apply(const v1::MetadataCommand::DropUser& command) {
  if (!state_.users_.contains(command.name()))
    return Refuse(absl::StatusCode::kNotFound, v1::ErrorDetail::NO_SUCH_USER, StrCat("no user ", command.name()));
  return PutUser(command.name(), nullptr);
}

}  // namespace terrane::metadata
