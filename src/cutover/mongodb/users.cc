#include "cutover/mongodb/users.h"

#include <algorithm>
#include <map>

#include "absl/strings/escaping.h"
#include "access/mongo_roles.h"

namespace terrane::cutover::mongodb {
namespace {

std::optional<v1::ScramCredentials> CredentialsOf(std::string_view entry) {
  const std::string_view scram = DocumentAt(entry, "credentials.SCRAM-SHA-256");
  v1::ScramCredentials credentials;
  credentials.set_iterations(static_cast<int32_t>(NumberAt(scram, "iterationCount")));
  const bool is_whole = !scram.empty() &&
                        absl::Base64Unescape(ToAbsl(TextAt(scram, "salt")), credentials.mutable_salt()) &&
                        absl::Base64Unescape(ToAbsl(TextAt(scram, "storedKey")), credentials.mutable_stored_key()) &&
                        absl::Base64Unescape(ToAbsl(TextAt(scram, "serverKey")), credentials.mutable_server_key());
  return is_whole ? std::optional(credentials) : std::nullopt;
}

}  // namespace

std::string OwnUser(std::string_view connection_status) {
  const std::string_view user = DocumentAt(DocumentAt(connection_status, "authInfo.authenticatedUsers"), "0");
  return user.empty() ? "" : StrCat(TextAt(user, "db"), ".", TextAt(user, "user"));
}

UserCopies TranslateUsers(const std::vector<std::string>& entries, const Plan& plan, const std::string& own,
                          const std::vector<std::string>& taken) {
  UserCopies copies;
  // Returns whether the operator has still to decide.
  const auto lacks = [&](const std::string& entry, const std::string& why) {
    if (!plan.leave_out.contains(entry)) copies.findings.push_back(Lack{entry, why}.AsFinding());
    return !plan.leave_out.contains(entry);
  };
  std::map<std::string, std::string> titles;  // by the name
  for (const std::string& entry : entries) {
    const std::string name(TextAt(entry, "user")), id = StrCat(TextAt(entry, "db"), ".", name), title = "user " + id;
    if (id == own) copies.findings.push_back({.text = title + " is the tool's own, and is not copied"});
    if (id == own || plan.leave_out.contains(title)) continue;
    const std::optional<v1::ScramCredentials> credentials = CredentialsOf(entry);
    if (!credentials && lacks(title, "it has no password for SCRAM-SHA-256. Setting the password again gives it one"))
      continue;
    if (std::ranges::count(taken, name) > 0 && lacks(title, "Terrane has a user with this name")) continue;
    if (!titles.emplace(name, title).second && lacks(title, StrCat("Terrane cannot tell it from the ", titles[name])))
      continue;
    const bool is_restricted = !DocumentAt(DocumentAt(entry, "authenticationRestrictions"), "0").empty();
    if (is_restricted && lacks(title + " authenticationRestrictions", "Terrane lets a user log in from any address"))
      continue;
    v1::CreateUserRequest& user = copies.users.emplace_back();
    user.set_name(name);
    *user.mutable_credentials() = credentials.value_or(v1::ScramCredentials());
    for (const document::Field& element : document::Fields(DocumentAt(entry, "roles"))) {
      const std::string_view granted = element.value.IsContainer() ? element.value.AsDocument() : "";
      const std::string_view role = TextAt(granted, "role"), database = TextAt(granted, "db");
      const std::string part = StrCat(title, " role ", database, ".", role);
      const std::optional<v1::UserRole> known = access::RoleOfMongo(role, database);
      if (!known) lacks(part, "Terrane has no such role");
      if (known && !plan.leave_out.contains(part)) *user.add_roles() = *known;
    }
  }
  return copies;
}

absl::StatusOr<UserCopies> ReadUsers(const Deployment& mongodb, client::Client* terrane, const Plan& plan,
                                     const std::vector<std::string>& copied) {
  TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> entries, mongodb.FindAll("admin", "system.users"));
  TERRANE_ASSIGN_OR_RETURN(const std::string status,
                           mongodb.connection.Command("admin", document::Builder().Append("connectionStatus", 1)));
  v1::ListUsersResponse present;
  if (terrane != nullptr) TERRANE_RETURN_IF_ERROR(terrane->Administer(v1::ListUsersRequest(), &present));
  std::vector<std::string> taken;
  for (const v1::UserInfo& user : present.users()) {
    if (std::ranges::count(copied, user.name()) == 0) taken.push_back(user.name());
  }
  UserCopies copies = TranslateUsers(entries, plan, OwnUser(status), taken);
  if (terrane == nullptr || !present.users().empty() || copies.users.empty()) return copies;
  return UserCopies{
      .findings = {{Finding::Level::kBeforeRun, "Terrane has no users, and its first one would lock the tool out",
                    "terrane user create admin --role admin"}}};
}

absl::Status WriteUsers(client::Client& terrane, const UserCopies& copies, const SessionParts& parts) {
  std::vector<std::string>& copied = parts.state->users;
  v1::UserChangeResponse response;
  std::vector<std::string> names;
  for (const v1::CreateUserRequest& user : copies.users) names.push_back(user.name());
  for (const std::string& name : copied) {
    if (std::ranges::count(names, name) > 0) continue;
    v1::DropUserRequest request;
    request.set_name(name);
    if (absl::Status dropped = terrane.Administer(request, &response); !absl::IsNotFound(dropped))
      TERRANE_RETURN_IF_ERROR(Annotate(dropped, "user " + name));
  }
  if (std::exchange(copied, names) != names) TERRANE_RETURN_IF_ERROR(parts.store());
  for (const v1::CreateUserRequest& user : copies.users) {
    v1::UpdateUserRequest update;
    update.set_name(user.name());
    update.set_revoke_all(true);
    *update.mutable_grant() = user.roles();
    *update.mutable_credentials() = user.credentials();
    absl::Status status = terrane.Administer(update, &response);
    if (absl::IsNotFound(status)) status = terrane.Administer(user, &response);
    TERRANE_RETURN_IF_ERROR(Annotate(status, "user " + user.name()));
  }
  return absl::OkStatus();
}

}  // namespace terrane::cutover::mongodb
