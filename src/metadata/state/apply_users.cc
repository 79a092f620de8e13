// Commands for users and their roles.
#include <algorithm>

#include "cluster/access/roles.h"
#include "cluster/access/user_names.h"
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

absl::StatusOr<const v1::User*> Transition::FindUser(const std::string& name, const std::string& database) {
  const auto known = state_.users_.find(name);
  if (known != state_.users_.end() && (database.empty() || known->second.database() == database)) return &known->second;
  const auto namesakes = std::ranges::count_if(
      state_.users_, [&name](const auto& entry) { return access::ShortUserName(entry.second) == name; });
  return Refuse(absl::StatusCode::kNotFound, v1::ErrorDetail::NO_SUCH_USER,
                StrCat("no user ", name, namesakes > 1 ? "; several databases have one, so write NAME@DATABASE" : ""));
}

absl::Status Transition::PutUser(const std::string& name, const v1::User* user, bool needs_no_admin) {
  const auto is_other_admin = [&](const auto& entry) {
    return entry.first != name && access::AdministersUsers(entry.second.roles());
  };
  if (!needs_no_admin && (user == nullptr || !access::AdministersUsers(user->roles())) &&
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
  // Drivers could not tell a user of admin from one of the cluster.
  const access::MongoName shown = access::MongoNameOf(command.user());
  const std::string other = command.user().database().empty() ? access::kAdminDatabase : "";
  const auto twin = state_.users_.find(access::FullUserName(shown.user, other));
  const bool has_twin =
      shown.db == access::kAdminDatabase && twin != state_.users_.end() && twin->second.database() == other;
  if (state_.users_.contains(name) || has_twin)
    return Refuse(absl::StatusCode::kAlreadyExists, v1::ErrorDetail::USER_EXISTS,
                  StrCat("user ", name, " exists already"));
  if (state_.users_.size() >= kMostUsers) {
    return Refuse(absl::StatusCode::kResourceExhausted, v1::ErrorDetail::UNKNOWN,
                  StrCat("a cluster may have up to ", kMostUsers, " users"));
  }
  v1::User user = command.user();
  user.clear_roles();
  GrantRoles(command.user().roles(), &user);
  return PutUser(name, &user, command.needs_no_admin());
}

absl::Status Transition::Apply(const v1::MetadataCommand::UpdateUser& command) {
  TERRANE_ASSIGN_OR_RETURN(const v1::User* const known, FindUser(command.name(), command.database()));
  const v1::User& before = *known;
  for (const v1::UserRole& role : command.revoke()) {
    if (command.may_lack_roles() || HasRole(before.roles(), role)) continue;
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat("user ", before.name(), " does not have the role ", access::RoleText(role), ", but ",
                         access::RolesText(before.roles())));
  }
  v1::User user = before;
  if (command.has_sha1_keys() || command.mechanisms() == v1::ONLY_SCRAM_SHA_1) user.clear_keys();
  if (command.has_keys() || command.mechanisms() == v1::ONLY_SCRAM_SHA_256) user.clear_sha1_keys();
  if (command.has_keys()) *user.mutable_keys() = command.keys();
  if (command.has_sha1_keys()) *user.mutable_sha1_keys() = command.sha1_keys();
  if (access::HasPassword(before) && !access::HasPassword(user))
    return Refuse(absl::StatusCode::kInvalidArgument, v1::ErrorDetail::UNKNOWN,
                  "without a new password, mechanisms must be a subset of the user's");
  if (!command.custom_data().empty()) user.set_custom_data(command.custom_data());
  if (!command.restrictions().empty()) user.set_restrictions(command.restrictions());
  user.clear_roles();
  for (const v1::UserRole& role : before.roles()) {
    if (!command.revoke_all() && !HasRole(command.revoke(), role)) *user.add_roles() = role;
  }
  GrantRoles(command.grant(), &user);
  return PutUser(command.name(), &user, command.needs_no_admin());
}

absl::Status Transition::Apply(const v1::MetadataCommand::DropUser& command) {
  TERRANE_RETURN_IF_ERROR(FindUser(command.name(), command.database()).status());
  return PutUser(command.name(), nullptr, command.needs_no_admin());
}

}  // namespace terrane::metadata
