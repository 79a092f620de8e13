// The commands that change users.
#include <algorithm>

#include "cluster/access/built_in_roles.h"
#include "cluster/access/mongo_roles.h"
#include "common/limits/feature_level.h"
#include "document/utf8.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/users/user_lookup.h"

namespace terrane::mongo {
namespace {

// As for a new user.
template <typename Request>
void ReadNameOfUser(Command& command, Request* request) {
  request->set_name(std::string(command.arguments.Text(command.name)));
  request->set_database(std::string(command.FollowsMongoDb() ? command.request.database : ""));
  command.arguments.Fail(access::CheckUserName(request->name()));
  command.arguments.Fail(access::CheckDatabaseOfUser(request->database()));
}

// Null: there is no such user, which the metadata service will say. Refresh the routes first.
template <typename Request>
access::SharedAccount ReadExistingUser(Command& command, Request* request) {
  ReadNameOfUser(command, request);
  access::SharedAccount account = ManagedUser(command, request->name(), command.request.database);
  if (account != nullptr) request->set_database(account->user.database());
  return account;
}

v1::ScramChoice ReadScramChoice(Command& command) {
  const std::string_view names = command.arguments.Array("mechanisms");
  // An older cluster has only one kind of keys.
  if (names.empty() || command.shared.proxy.guard->users().feature_level() < kVersion02Level)
    return v1::EACH_ALLOWED_SCRAM;
  bool sha1 = false;
  bool sha256 = false;
  for (const Field& element : Fields(names)) {
    const std::string_view name = element.value.type() == Type::kString ? element.value.AsString() : "";
    sha1 = sha1 || name == access::kScramSha1.name;
    sha256 = sha256 || name == access::kScramSha256.name;
  }
  if (sha1 == sha256) return v1::EACH_ALLOWED_SCRAM;
  return sha1 ? v1::ONLY_SCRAM_SHA_1 : v1::ONLY_SCRAM_SHA_256;
}

// Returns the password instead of setting it if the client has digested it.
template <typename Request>
std::string_view ReadPasswordAndData(Command& command, Request* request) {
  Arguments& arguments = command.arguments;
  request->set_restrictions(ReadRestrictions(command));
  const std::string_view data = arguments.Document("customData");
  const bool can_store = command.shared.proxy.guard->users().feature_level() >= kVersion02Level;
  request->set_custom_data(
      std::string(data.empty() && can_store && arguments.Any("customData") ? kEmptyDocument : data));
  request->set_mechanisms(ReadScramChoice(command));
  const std::string_view password = arguments.Text("pwd");
  if (arguments.Any("pwd") && (password.empty() || !document::IsUtf8(password)))
    arguments.Fail(Error(Code::kBadValue, "the password is empty, or not UTF-8"));
  if (arguments.Flag("digestPassword", true)) {
    request->set_password(std::string(password));
    return "";
  }
  if (request->mechanisms() != v1::ONLY_SCRAM_SHA_1 || !command.shared.proxy.guard->users().AllowsSha1())
    arguments.Fail(Error(Code::kBadValue, "SCRAM-SHA-256 needs the password itself, so digestPassword must be true"));
  return password;
}

Task ChangeUser(Command& command, google::protobuf::Message& request) {
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  v1::UserChangeResponse response;
  co_return co_await CallAdmin(command, request, &response);
}

template <typename Request>
Task ChangeUserAndPassword(Command& command, Request& request) {
  const std::string_view digest = ReadPasswordAndData(command, &request);
  if (!digest.empty() && command.arguments.status().ok()) {
    const std::function<absl::Status()> derive = [&] {
      access::CopyKeys(access::MakeSha1Keys(digest), request.mutable_sha1_credentials());
      return absl::OkStatus();
    };
    TERRANE_CO_RETURN_IF_ERROR(co_await command.OnWorker(derive));
  }
  co_return co_await ChangeUser(command, request);
}

// To MongoDB it is no mistake to revoke a role that the user lacks, as long as the role exists.
absl::Status AllowLackingRoles(const Command& command, const v1::User& user, v1::UpdateUserRequest* request) {
  access::Roles* const roles = request->mutable_revoke();
  const auto custom = command.shared.proxy.guard->users().custom_roles();
  for (const v1::UserRole& role : *roles) {
    if (access::FindBuiltIn(role) == nullptr && !access::IsShardingRole(role) &&
        !custom->contains({role.database(), role.name()}))
      return Error(Code::kRoleNotFound, "no role ", access::RoleText(role));
  }
  // The user may gain or lose roles meanwhile, so the metadata service decides where it can.
  request->set_may_lack_roles(command.shared.proxy.guard->users().feature_level() >= kVersion03Level);
  const auto is_lacking = [&](const v1::UserRole& role) {
    return !access::HasRole(user.roles(), role) && (!request->may_lack_roles() || access::IsShardingRole(role));
  };
  roles->erase(std::remove_if(roles->begin(), roles->end(), is_lacking), roles->end());
  return absl::OkStatus();
}

// The users of the command's database. Those of the cluster stay, because they may serve any database.
absl::StatusOr<std::vector<v1::DropUserRequest>> DropsOfAllUsers(const Command& command) {
  const access::UserDirectory& directory = command.shared.proxy.guard->users();
  std::vector<v1::DropUserRequest> drops;
  bool keeps_admin = directory.login_mode() != access::LoginMode::kFromFirstUser;
  for (const access::SharedAccount& account : directory.All()) {
    const v1::User& user = account->user;
    if (user.database() != command.request.database) {
      keeps_admin = keeps_admin || access::AdministersUsers(user.roles());
      continue;
    }
    drops.emplace_back().set_name(access::ShortUserName(user));
    drops.back().set_database(user.database());
    TERRANE_RETURN_IF_ERROR(command.RequireForContent(drops.back()));
  }
  if (!drops.empty() && !keeps_admin)
    return FailedPrecondition("no user with the role root or userAdminAnyDatabase would remain; none was dropped");
  return drops;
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
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  v1::CreateUserRequest request;
  ReadNameOfUser(command, &request);
  if (command.request.database != access::kExternalDatabase) command.arguments.Require("pwd");
  command.arguments.Require("roles");
  *request.mutable_roles() = ReadRoles(command);
  co_return co_await ChangeUserAndPassword(command, request);
}

Task UpdateUser(Command& command) {
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  v1::UpdateUserRequest request;
  ReadExistingUser(command, &request);
  request.set_revoke_all(command.arguments.Any("roles").has_value());
  *request.mutable_grant() = ReadRoles(command);
  co_return co_await ChangeUserAndPassword(command, request);
}

Task GrantRolesToUser(Command& command) {
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  v1::UpdateUserRequest request;
  ReadExistingUser(command, &request);
  *request.mutable_grant() = ReadRoles(command);
  co_return co_await ChangeUser(command, request);
}

Task RevokeRolesFromUser(Command& command) {
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  v1::UpdateUserRequest request;
  const access::SharedAccount account = ReadExistingUser(command, &request);
  *request.mutable_revoke() = ReadRoles(command);
  if (account != nullptr && command.FollowsMongoDb()) {
    TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
    TERRANE_CO_RETURN_IF_ERROR(command.RequireForContent(request));
    TERRANE_CO_RETURN_IF_ERROR(AllowLackingRoles(command, account->user, &request));
    if (request.revoke().empty()) co_return absl::OkStatus();
  }
  co_return co_await ChangeUser(command, request);
}

Task DropUser(Command& command) {
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  v1::DropUserRequest request;
  ReadExistingUser(command, &request);
  co_return co_await ChangeUser(command, request);
}

Task DropAllUsers(Command& command) {
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  if (!command.FollowsMongoDb())
    co_return Error(Code::kCommandNotSupported,
                    "with compatibility 0.1, the users of drivers have no database; use dropUser");
  absl::StatusOr<std::vector<v1::DropUserRequest>> drops = DropsOfAllUsers(command);
  if (!drops.ok()) co_return drops.status();
  int32_t dropped = 0;
  for (v1::DropUserRequest& request : *drops) {
    const absl::Status status = co_await ChangeUser(command, request);
    if (!status.ok() && !absl::IsNotFound(status)) co_return status;
    dropped += status.ok() ? 1 : 0;
  }
  command.reply.Append("n", dropped);
  co_return absl::OkStatus();
}

Task InvalidateUserCache(Command& command) {
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  co_return co_await RefreshRoutes(command);
}

}  // namespace terrane::mongo
