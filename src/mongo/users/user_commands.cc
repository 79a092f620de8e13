// The commands for users.
#include <set>

#include "access/mongo_roles.h"
#include "document/utf8.h"
#include "mongo/admin.h"
#include "mongo/commands.h"

namespace terrane::mongo {
namespace {

std::string NameOfUser(Command& command) {
  const std::string_view name = command.arguments.Text(command.name);
  command.arguments.Fail(access::CheckUserName(name));
  return std::string(name);
}

std::string ReadPassword(Command& command) {
  Arguments& arguments = command.arguments;
  arguments.Ignore({"mechanisms"});
  arguments.Refuse({"customData", "authenticationRestrictions"});
  if (!arguments.Flag("digestPassword", true))
    arguments.Fail(Error(Code::kBadValue, "SCRAM-SHA-256 needs the password itself, so digestPassword must be true"));
  const std::string_view password = arguments.Text("pwd");
  if (arguments.Any("pwd") && (password.empty() || !document::IsUtf8(password)))
    arguments.Fail(Error(Code::kBadValue, "the password is empty, or not UTF-8"));
  return std::string(password);
}

Task ChangeUser(Command& command, google::protobuf::Message& request) {
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  v1::UserChangeResponse response;
  co_return co_await CallAdmin(command, request, &response);
}

// Adds the names in "ann", {user: "ann", db: "admin"}, or an array of those.
void AddAskedNames(ValueView asked, std::set<std::string_view>* names) {
  if (asked.type() == Type::kString) names->insert(asked.AsString());
  if (asked.type() == Type::kDocument) names->insert(Arguments("usersInfo", asked.AsDocument()).Text("user"));
  if (asked.type() != Type::kArray) return;
  for (const Field& element : Fields(asked.AsDocument())) AddAskedNames(element.value, names);
}

}  // namespace

access::Roles ReadRoles(Command& command) {
  const std::string_view given = command.arguments.Array("roles");
  absl::StatusOr<access::Roles> roles =
      access::RolesOfMongo(given.empty() ? kEmptyDocument : given, command.request.database);
  command.arguments.Fail(WithCode(roles.status(), Code::kRoleNotFound));
  return std::move(roles).value_or(access::Roles());
}

Task CreateUser(Command& command) {
  v1::CreateUserRequest request;
  request.set_name(NameOfUser(command));
  if (command.request.database != "$external") command.arguments.Require("pwd");
  request.set_password(ReadPassword(command));
  command.arguments.Require("roles");
  *request.mutable_roles() = ReadRoles(command);
  co_return co_await ChangeUser(command, request);
}

Task UpdateUser(Command& command) {
  v1::UpdateUserRequest request;
  request.set_name(NameOfUser(command));
  request.set_password(ReadPassword(command));
  request.set_revoke_all(command.arguments.Any("roles").has_value());
  *request.mutable_grant() = ReadRoles(command);
  co_return co_await ChangeUser(command, request);
}

Task GrantRolesToUser(Command& command) {
  v1::UpdateUserRequest request;
  request.set_name(NameOfUser(command));
  *request.mutable_grant() = ReadRoles(command);
  co_return co_await ChangeUser(command, request);
}

Task RevokeRolesFromUser(Command& command) {
  v1::UpdateUserRequest request;
  request.set_name(NameOfUser(command));
  *request.mutable_revoke() = ReadRoles(command);
  co_return co_await ChangeUser(command, request);
}

Task DropUser(Command& command) {
  v1::DropUserRequest request;
  request.set_name(NameOfUser(command));
  co_return co_await ChangeUser(command, request);
}

Task UsersInfo(Command& command) {
  const bool with_privileges = command.arguments.Flag("showPrivileges");
  command.arguments.Ignore({"showCustomData", "showAuthenticationRestrictions"});
  command.arguments.Refuse({"showCredentials", "filter"});
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  v1::ListUsersRequest request;
  v1::ListUsersResponse response;
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &response));
  const bool all = command.value.IsNumber() ||
                   (command.value.type() == Type::kDocument && FindDirect(command.value.AsDocument(), "forAllDBs"));
  std::set<std::string_view> asked;
  AddAskedNames(command.value, &asked);
  const auto custom = command.shared.proxy.guard->users().custom_roles();
  ArrayBuilder users;
  for (const v1::UserInfo& user : response.users()) {
    if (!all && !asked.contains(user.name())) continue;
    Builder info = Object("_id", "admin." + user.name()).Append("user", user.name()).Append("db", "admin");
    info.Append("roles", access::MongoRoles(user.roles()));
    if (with_privileges) {
      info.Append("inheritedRoles", access::MongoRoles(access::WithIncluded(user.roles(), *custom)));
      info.Append("inheritedPrivileges", access::MongoPrivileges(access::Grants(user.roles(), *custom).List()));
    }
    users.Add(info.Append("mechanisms", ArrayBuilder().Add(user.has_password() ? "SCRAM-SHA-256" : "external")));
  }
  command.reply.Append("users", users);
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
