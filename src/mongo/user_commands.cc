// The commands for users.
#include <array>
#include <set>

#include "access/mongo_roles.h"
#include "document/utf8.h"
#include "mongo/admin.h"
#include "mongo/commands.h"

namespace terrane::mongo {
namespace {

using access::kMongoRoles;
using access::MongoRole;

// `given` is a name, which stands for the command's database, or {role, db}.
absl::StatusOr<v1::UserRole> ReadRole(ValueView given, std::string_view database) {
  std::string_view name = given.type() == Type::kString ? given.AsString() : "";
  if (given.type() == Type::kDocument) {
    Arguments fields("roles", given.AsDocument());
    name = fields.Text("role");
    database = fields.Text("db");
    TERRANE_RETURN_IF_ERROR(fields.Finish());
  }
  if (const std::optional<v1::UserRole> role = access::RoleOfMongo(name, database)) return *role;
  return Error(Code::kRoleNotFound, "no role '", name, "' in the database '", database,
               "'. Roles: read, readWrite and dbOwner; in admin also readAnyDatabase, readWriteAnyDatabase and root");
}

void ReadRoles(Command& command, access::Roles* roles) {
  const std::string_view given = command.arguments.Array("roles");
  for (const Field& element : Fields(given.empty() ? kEmptyDocument : given)) {
    const absl::StatusOr<v1::UserRole> role = ReadRole(element.value, command.request.database);
    command.arguments.Fail(role.status());
    if (role.ok()) *roles->Add() = *role;
  }
}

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

ArrayBuilder MongoRoles(const access::Roles& roles) {
  ArrayBuilder list;
  for (const v1::UserRole& role : roles) {
    for (const MongoRole& known : kMongoRoles) {
      if (known.kind == role.kind() && known.of_cluster == role.database().empty())
        list.Add(Object("role", known.name).Append("db", known.of_cluster ? "admin" : role.database()));
    }
  }
  return list;
}

Task CreateUser(Command& command) {
  v1::CreateUserRequest request;
  request.set_name(NameOfUser(command));
  if (command.request.database != "$external") command.arguments.Require("pwd");
  request.set_password(ReadPassword(command));
  command.arguments.Require("roles");
  ReadRoles(command, request.mutable_roles());
  co_return co_await ChangeUser(command, request);
}

Task UpdateUser(Command& command) {
  v1::UpdateUserRequest request;
  request.set_name(NameOfUser(command));
  request.set_password(ReadPassword(command));
  request.set_revoke_all(command.arguments.Any("roles").has_value());
  ReadRoles(command, request.mutable_grant());
  co_return co_await ChangeUser(command, request);
}

Task GrantRolesToUser(Command& command) {
  v1::UpdateUserRequest request;
  request.set_name(NameOfUser(command));
  ReadRoles(command, request.mutable_grant());
  co_return co_await ChangeUser(command, request);
}

Task RevokeRolesFromUser(Command& command) {
  v1::UpdateUserRequest request;
  request.set_name(NameOfUser(command));
  ReadRoles(command, request.mutable_revoke());
  co_return co_await ChangeUser(command, request);
}

Task DropUser(Command& command) {
  v1::DropUserRequest request;
  request.set_name(NameOfUser(command));
  co_return co_await ChangeUser(command, request);
}

Task UsersInfo(Command& command) {
  command.arguments.Ignore({"showPrivileges", "showCustomData", "showAuthenticationRestrictions"});
  command.arguments.Refuse({"showCredentials", "filter"});
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  v1::ListUsersRequest request;
  v1::ListUsersResponse response;
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &response));
  const bool all = command.value.IsNumber() ||
                   (command.value.type() == Type::kDocument && FindDirect(command.value.AsDocument(), "forAllDBs"));
  std::set<std::string_view> asked;
  AddAskedNames(command.value, &asked);
  const v1::User& me = command.account().user;
  ArrayBuilder users;
  for (const v1::UserInfo& user : response.users()) {
    if ((!all && !asked.contains(user.name())) || (user.name() != me.name() && !access::IsClusterAdmin(me.roles())))
      continue;
    Builder info = Object("_id", "admin." + user.name()).Append("user", user.name()).Append("db", "admin");
    info.Append("roles", MongoRoles(user.roles()));
    users.Add(info.Append("mechanisms", ArrayBuilder().Add(user.has_password() ? "SCRAM-SHA-256" : "external")));
  }
  command.reply.Append("users", users);
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
