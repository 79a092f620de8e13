// The command for custom roles.
#include <algorithm>
#include <set>
#include <tuple>

#include "cluster/access/built_in_roles.h"
#include "cluster/access/roles.h"
#include "common/base/suggest.h"
#include "common/limits/feature_level.h"
#include "metadata/state/transition.h"

namespace terrane::metadata {
namespace {

// Each change sends all roles to all proxies.
constexpr size_t kMostCustomRoles = 10'000;
constexpr int kMostPartsOfRole = 1000;

void ChangePrivileges(const v1::RoleChange& change, v1::CustomRole* role) {
  std::map<std::tuple<bool, std::string, std::string>, std::set<std::string>> places;
  const auto actions_at = [&places](const v1::Privilege& privilege) -> std::set<std::string>& {
    return places[{privilege.cluster(), privilege.database(), privilege.collection()}];
  };
  if (change.revoke_all_privileges()) role->clear_privileges();
  for (const v1::Privilege& had : role->privileges())
    actions_at(had).insert(had.actions().begin(), had.actions().end());
  for (const v1::Privilege& lost : change.revoke_privileges()) {
    for (const std::string& action : lost.actions()) actions_at(lost).erase(action);
  }
  for (const v1::Privilege& got : change.grant_privileges())
    actions_at(got).insert(got.actions().begin(), got.actions().end());
  role->clear_privileges();
  for (const auto& [place, actions] : places) {
    if (actions.empty()) continue;
    v1::Privilege& privilege = *role->add_privileges();
    privilege.set_cluster(std::get<0>(place));
    privilege.set_database(std::get<1>(place));
    privilege.set_collection(std::get<2>(place));
    privilege.mutable_actions()->Add(actions.begin(), actions.end());
  }
}

void TakeRole(const v1::UserRole& taken, access::Roles* roles) {
  const auto is_taken = [&taken](const v1::UserRole& role) { return access::SameRole(role, taken); };
  roles->erase(std::remove_if(roles->begin(), roles->end(), is_taken), roles->end());
}

void ChangeIncluded(const v1::RoleChange& change, access::Roles* roles) {
  if (change.revoke_all_roles()) roles->Clear();
  for (const v1::UserRole& role : change.revoke_roles()) TakeRole(role, roles);
  for (const v1::UserRole& role : change.grant_roles()) {
    if (!access::HasRole(*roles, role)) *roles->Add() = role;
  }
}

}  // namespace

absl::Status Transition::CheckRolesExist(const access::Roles& roles) {
  for (const v1::UserRole& role : roles) {
    if (role.kind() != v1::UserRole::NAMED || access::FindBuiltIn(role) != nullptr ||
        state_.roles_.contains({role.database(), role.name()}) ||
        (access::IsShardingRole(role) && state_.feature_level() >= kVersion02Level))
      continue;
    std::vector<std::string> known;
    for (const access::BuiltInRole& built_in : access::BuiltInRoles())
      known.push_back(access::RoleText(access::RoleOf(built_in, built_in.in_database.empty() ? "" : role.database())));
    for (const auto& [key, custom] : state_.roles_) {
      if (key.first == role.database()) known.push_back(access::RoleText(access::NamedRole(key.second, key.first)));
    }
    const std::string text = access::RoleText(role);
    return Refuse(absl::StatusCode::kNotFound, v1::ErrorDetail::NO_SUCH_ROLE,
                  StrCat("no role ", text, DidYouMean(text, known)));
  }
  return absl::OkStatus();
}

absl::Status Transition::CheckCustomRole(const v1::CustomRole& role) {
  const v1::UserRole self = access::NamedRole(role.name(), role.database());
  const auto conflict = [&](const std::string& why) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::ROLE_CONFLICT,
                  StrCat("role ", access::RoleText(self), " ", why));
  };
  if (role.privileges_size() > kMostPartsOfRole || role.roles_size() > kMostPartsOfRole)
    return conflict(StrCat("may have privileges on up to ", kMostPartsOfRole, " places, and as many roles"));
  const bool has_database = !role.database().empty();
  for (const v1::Privilege& privilege : role.privileges()) {
    if (has_database && privilege.database() != role.database())
      return conflict("is for one database, so it cannot have " + access::PrivilegeText(privilege));
  }
  for (const v1::UserRole& included : role.roles()) {
    if (has_database && included.database() != role.database())
      return conflict("is for one database, so it cannot include " + access::RoleText(included));
  }
  if (access::HasRole(access::WithIncluded(role.roles(), state_.roles_), self)) return conflict("would include itself");
  return CheckRolesExist(role.roles());
}

absl::Status Transition::Apply(const v1::RoleChange& change) {
  const v1::UserRole self = access::NamedRole(change.name(), change.database());
  const std::pair key(change.database(), change.name());
  v1::CustomRole role;
  if (access::FindBuiltIn(self) != nullptr)
    return Refuse(absl::StatusCode::kInvalidArgument, v1::ErrorDetail::UNKNOWN, change.name() + " is a built-in role");
  if (change.kind() != v1::RoleChange::CREATE) {
    TERRANE_RETURN_IF_ERROR(CheckRolesExist(access::Roles(&self, &self + 1)));
    if (!state_.roles_.contains(key))
      return Refuse(absl::StatusCode::kInvalidArgument, v1::ErrorDetail::UNKNOWN,
                    change.name() + " is a built-in role");
    role = state_.roles_.at(key);
  } else if (state_.roles_.contains(key)) {
    return Refuse(absl::StatusCode::kAlreadyExists, v1::ErrorDetail::ROLE_EXISTS,
                  StrCat("role ", access::RoleText(self), " exists already"));
  } else if (state_.roles_.size() >= kMostCustomRoles) {
    return Refuse(absl::StatusCode::kResourceExhausted, v1::ErrorDetail::UNKNOWN,
                  StrCat("a cluster may have up to ", kMostCustomRoles, " custom roles"));
  }
  if (change.kind() == v1::RoleChange::DROP) {
    state_.roles_.erase(key);
    for (auto& [name, user] : state_.users_) TakeRole(self, user.mutable_roles());
    for (auto& [name, other] : state_.roles_) TakeRole(self, other.mutable_roles());
  } else {
    role.set_name(change.name());
    role.set_database(change.database());
    if (!change.restrictions().empty()) role.set_restrictions(change.restrictions());
    ChangePrivileges(change, &role);
    ChangeIncluded(change, role.mutable_roles());
    TERRANE_RETURN_IF_ERROR(CheckCustomRole(role));
    state_.roles_[key] = std::move(role);
  }
  Change();
  state_.WriteUsers(out_.delta.mutable_users());
  return absl::OkStatus();
}

}  // namespace terrane::metadata
