#include "cutover/application_users.h"

#include <algorithm>

#include "terrane/v1/access.pb.h"

namespace terrane::cutover {
namespace {

absl::Status SetRoleOf(client::Client& terrane, const v1::UserInfo& user, const std::string& database, bool writes) {
  const v1::UserRole::Kind wanted = writes ? v1::UserRole::READ_WRITE : v1::UserRole::READ;
  v1::UpdateUserRequest request;
  request.set_name(user.name());
  bool has_it = false;
  for (const v1::UserRole& role : user.roles()) {
    const bool is_own = role.database() == database;
    if (role.database().empty() ? role.kind() != v1::UserRole::READ : is_own && role.kind() == v1::UserRole::ADMIN) {
      return FailedPrecondition("users: ", user.name(), " has a role that the cutover cannot take away. For ", database,
                                " it may have only read:", database, " or readWrite:", database);
    }
    has_it = has_it || (is_own && role.kind() == wanted);
    if (is_own && role.kind() != wanted) *request.add_revoke() = role;
  }
  if (has_it && request.revoke().empty()) return absl::OkStatus();
  if (!has_it) {
    v1::UserRole& role = *request.add_grant();
    role.set_kind(wanted);
    role.set_database(database);
  }
  v1::UserChangeResponse response;
  return terrane.Administer(request, &response);
}

}  // namespace

absl::Status LetApplicationWrite(client::Client& terrane, const relational::Mapping& mapping, bool writes) {
  if (mapping.users.empty()) return absl::OkStatus();
  v1::ListUsersResponse list;
  TERRANE_RETURN_IF_ERROR(terrane.Administer(v1::ListUsersRequest(), &list));
  for (const std::string& name : mapping.users) {
    const auto user =
        std::find_if(list.users().begin(), list.users().end(), [&](const auto& known) { return known.name() == name; });
    if (user == list.users().end())
      return FailedPrecondition("users: Terrane has no user ", name, ". Run: terrane user create ", name,
                                " --role read:", mapping.database);
    TERRANE_RETURN_IF_ERROR(SetRoleOf(terrane, *user, mapping.database, writes));
  }
  return absl::OkStatus();
}

}  // namespace terrane::cutover
