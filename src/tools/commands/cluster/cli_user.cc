// terrane user ...: users and their roles.
#include "cluster/access/passwords.h"
#include "cluster/access/roles.h"
#include "cluster/access/user_names.h"
#include "common/limits/feature_level.h"
#include "common/runtime/process.h"
#include "terrane/v1/access.pb.h"
#include "tools/cli_command.h"
#include "tools/json.h"
#include "tools/prompt.h"
#include "tools/table.h"

namespace terrane::tools {
namespace {

struct UserOptions {
  std::string name;
  std::string database;
  std::vector<std::string> roles;
  std::string new_password_file;
  bool no_password = false;
};

constexpr char kRolesHelp[] =
    "read, readWrite, admin or another of terrane role list; for one database only: readWrite:shop";

absl::Status ParseRoles(const std::vector<std::string>& texts, access::Roles* roles) {
  for (const std::string& text : texts) {
    TERRANE_ASSIGN_OR_RETURN(*roles->Add(), access::ParseRole(text));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> NewPassword(const UserOptions& options) {
  if (!options.new_password_file.empty())
    return access::ReadPasswordFile(options.new_password_file == "-" ? "/dev/stdin" : options.new_password_file);
  const std::optional<std::string> typed = AskSecret(StrCat("New password of ", options.name, ": "));
  if (!typed)
    return InvalidArgument(
        "the new password is missing, and there is no terminal to ask at. Give --new-password-file FILE");
  if (AskSecret("Once more: ") != typed) return InvalidArgument("the two passwords differ; nothing was changed");
  return access::PreparePassword(*typed);
}

absl::StatusOr<int> SendUserChange(Cli& cli, client::Client& client, const google::protobuf::Message& request,
                                   const std::string& name, const std::string& done) {
  v1::UserChangeResponse response;
  TERRANE_RETURN_IF_ERROR(client.Administer(request, &response, cli.Call()));
  cli.Line(cli.json ? JsonObject().Add("name", name).Finish() : done);
  return kExitOk;
}

absl::StatusOr<int> CreateUser(Cli& cli, const UserOptions& options) {
  v1::CreateUserRequest request;
  TERRANE_RETURN_IF_ERROR(access::CheckUserName(options.name));
  request.set_name(options.name);
  TERRANE_RETURN_IF_ERROR(ParseRoles(options.roles, request.mutable_roles()));
  if (options.no_password && !options.new_password_file.empty())
    return InvalidArgument("give either --no-password or --new-password-file");
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  v1::WhoAmIResponse me;
  TERRANE_RETURN_IF_ERROR(client->Administer(v1::WhoAmIRequest(), &me, cli.Call()));
  TERRANE_RETURN_IF_ERROR(Annotate(access::CheckDatabaseOfUser(options.database), "--database"));
  if (!options.database.empty() && me.feature_level() < kVersion02Level)
    return FailedPrecondition("--database needs feature level ", kVersion02Level, "; see terrane upgrade status");
  request.set_database(options.database);
  const std::string name = access::FullUserName(options.name, options.database);
  const bool first = me.name().empty();
  TERRANE_ASSIGN_OR_RETURN(const client::Options connection, cli.ClientOptions());
  if (first && options.no_password && connection.tls_certificate_file.empty())
    return InvalidArgument(
        "the first user needs a password, because this command uses no certificate; no client could log in");
  if (!options.no_password) {
    TERRANE_ASSIGN_OR_RETURN(*request.mutable_password(), NewPassword(options));
  }
  return SendUserChange(cli, *client, request, options.name,
                        StrCat("user ", name, " has ", access::RolesText(request.roles()),
                               first ? ". From now on every client must log in: terrane --user " + name : ""));
}

absl::StatusOr<int> ChangePassword(Cli& cli, const UserOptions& options) {
  TERRANE_RETURN_IF_ERROR(access::CheckUserName(options.name));
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  v1::UpdateUserRequest request;
  request.set_name(options.name);
  TERRANE_ASSIGN_OR_RETURN(*request.mutable_password(), NewPassword(options));
  return SendUserChange(cli, *client, request, options.name,
                        StrCat("user ", options.name, " has a new password; logins with the old one have ended"));
}

template <bool kGrants>
absl::StatusOr<int> ChangeRoles(Cli& cli, const UserOptions& options) {
  TERRANE_RETURN_IF_ERROR(access::CheckUserName(options.name));
  v1::UpdateUserRequest request;
  request.set_name(options.name);
  access::Roles* const roles = kGrants ? request.mutable_grant() : request.mutable_revoke();
  TERRANE_RETURN_IF_ERROR(ParseRoles(options.roles, roles));
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  return SendUserChange(
      cli, *client, request, options.name,
      StrCat("user ", options.name, kGrants ? " now has " : " no longer has ", access::RolesText(*roles)));
}

absl::StatusOr<int> DropUser(Cli& cli, const UserOptions& options) {
  TERRANE_RETURN_IF_ERROR(access::CheckUserName(options.name));
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  v1::DropUserRequest request;
  request.set_name(options.name);
  return SendUserChange(cli, *client, request, options.name, StrCat("user ", options.name, " is dropped"));
}

absl::StatusOr<int> ListUsers(Cli& cli, const UserOptions&) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  v1::ListUsersResponse list;
  TERRANE_RETURN_IF_ERROR(client->Administer(v1::ListUsersRequest(), &list, cli.Call()));
  if (cli.json) {
    cli.Line(ToJson(list));
    return kExitOk;
  }
  std::vector<std::vector<std::string>> rows;
  for (const v1::UserInfo& user : list.users())
    rows.push_back({access::FullUserName(user.name(), user.database()), access::RolesText(user.roles()),
                    user.has_password() ? "" : "certificate only"});
  for (const std::string& line : Table({{}, {}, {}}, rows)) cli.Line(line);
  if (rows.empty()) cli.Line("no users, so clients need no login. To begin: terrane user create admin --role admin");
  return kExitOk;
}

absl::StatusOr<int> ShowOwnUser(Cli& cli, const UserOptions&) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  v1::WhoAmIResponse me;
  TERRANE_RETURN_IF_ERROR(client->Administer(v1::WhoAmIRequest(), &me, cli.Call()));
  const bool is_usual = me.database() == access::kAdminDatabase || me.database() == access::kExternalDatabase;
  const std::string text = me.name().empty() ? "no user: the cluster has none"
                                             : StrCat(access::FullUserName(me.name(), is_usual ? "" : me.database()),
                                                      ", with ", access::RolesText(me.roles()));
  cli.Line(cli.json ? ToJson(me) : text);
  return kExitOk;
}

}  // namespace

void AddUserCommands(Command& root, Cli& cli) {
  Command& group = root.AddCommand("user", "Users and their roles: create, list, password, grant, ...");
  group.Alias("users").ListedAs(kAccessListing);
  const auto options = std::make_shared<UserOptions>();
  const auto add = [&](const std::string& name, const std::string& help, const std::string& example,
                       absl::StatusOr<int> (*run)(Cli&, const UserOptions&)) -> Command& {
    Command& command = AddCommand(group, cli, name, help, options, run).Example("terrane user " + example);
    if (name != "list" && name != "whoami")
      command.Add("name", &options->name, name == "create" ? "Name of the user" : "Name of the user, or NAME@DATABASE")
          .Required();
    if (name == "grant" || name == "revoke") command.Add("role", &options->roles, kRolesHelp).Required().TakeRest();
    if (name == "create" || name == "password") {
      command
          .Add("--new-password-file", &options->new_password_file,
               "File with the password, or -; without it, the command asks")
          .Type("FILE");
    }
    return command;
  };
  Command& create = add("create", "Create a user. After the first one, every client must log in",
                        "create shop-app --role readWrite:shop", CreateUser);
  create.Add("--database", &options->database, "The user belongs to this database, and its roles have MongoDB's rights")
      .Type("NAME");
  create.Add("--role", &options->roles, StrCat(kRolesHelp, ". May be repeated")).Type("ROLE").Required();
  create.Add(
      "--no-password", &options->no_password,
      "The user logs in only with a client certificate. For one of your own authority, the name is its whole subject");
  add("list", "List the users with their roles", "list", ListUsers);
  add("password", "Give a user a new password, which ends the user's logins", "password shop-app", ChangePassword);
  add("grant", "Give a user more roles", "grant shop-app read:reports", ChangeRoles<true>);
  add("revoke", "Take roles from a user", "revoke shop-app read:reports", ChangeRoles<false>);
  add("drop", "Remove a user", "drop shop-app", DropUser);
  add("whoami", "Show as which user the cluster knows this command", "whoami --user shop-app", ShowOwnUser);
}

}  // namespace terrane::tools
