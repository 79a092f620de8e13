#include "proxy/mongo/users/user_lookup.h"

#include <set>

#include "cluster/access/mongo_roles.h"
#include "cluster/access/needs.h"
#include "common/limits/feature_level.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/collection_kinds.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/protocol/versions.h"
#include "proxy/mongo/read/local_pipeline.h"

namespace terrane::mongo {
namespace {

constexpr std::string_view kCollectionOfUsers = "admin.system.users";
constexpr std::string_view kCollectionOfRoles = "admin.system.roles";
constexpr std::string_view kCollectionOfVersions = "admin.system.version";

bool MayViewUser(const Command& command, const v1::User& user) {
  return access::MayManage(command.account(), access::action::kViewUser, user.database(), user.roles());
}

ArrayBuilder MechanismsOfUser(const v1::User& user, bool allows_sha1) {
  ArrayBuilder names;
  if (user.has_sha1_keys() && allows_sha1) names.Add(access::kScramSha1.name);
  if (user.has_keys()) names.Add(access::kScramSha256.name);
  if (!access::HasPassword(user)) names.Add("external");
  return names;
}

Builder DescribeUser(const v1::User& user, bool with_credentials, bool with_custom_data) {
  const access::MongoName name = access::MongoNameOf(user);
  Builder info = Object("_id", StrCat(name.db, ".", name.user)).Append("user", name.user).Append("db", name.db);
  if (with_credentials) info.Append("credentials", access::MongoCredentials(user));
  if (with_custom_data && !user.custom_data().empty()) info.AppendDocument("customData", user.custom_data());
  return info.Append("roles", access::MongoRoles(user.roles()));
}

// Adds the full names for "ann", {user: "ann", db: "admin"}, or an array of those.
void AddAskedNames(const Command& command, ValueView asked, std::set<std::string>* names) {
  access::SharedAccount account;
  if (asked.type() == Type::kString) {
    account = ManagedUser(command, asked.AsString(), command.request.database);
  } else if (asked.type() == Type::kDocument) {
    Arguments fields("usersInfo", asked.AsDocument());
    const std::string_view database = fields.Text("db");
    account = ManagedUser(command, fields.Text("user"), database.empty() ? command.request.database : database);
  } else if (asked.type() == Type::kArray) {
    for (const Field& element : Fields(asked.AsDocument())) AddAskedNames(command, element.value, names);
  }
  if (account != nullptr) names->insert(account->user.name());
}

// Those of usersInfo that the command's user may see.
std::vector<access::SharedAccount> AskedUsers(const Command& command) {
  std::set<std::string> named;
  AddAskedNames(command, command.value, &named);
  const bool all = command.value.type() == Type::kDocument && FindDirect(command.value.AsDocument(), "forAllDBs");
  const bool shows_cluster = !command.FollowsMongoDb() || command.request.database == access::kAdminDatabase;
  std::vector<access::SharedAccount> accounts = command.shared.proxy.guard->users().All();
  std::erase_if(accounts, [&](const access::SharedAccount& account) {
    const v1::User& user = account->user;
    const bool is_here = user.database().empty() ? shows_cluster : user.database() == command.request.database;
    const bool is_asked = all || (command.value.IsNumber() ? is_here : named.contains(user.name()));
    return !is_asked || (user.name() != command.user() && !MayViewUser(command, user));
  });
  return accounts;
}

absl::Status AnswerUsersInfo(Command& command) {
  Arguments& arguments = command.arguments;
  const bool with_privileges = arguments.Flag("showPrivileges"), with_credentials = arguments.Flag("showCredentials");
  const bool with_custom_data = arguments.Flag("showCustomData", true);
  const bool with_restrictions = arguments.Flag("showAuthenticationRestrictions");
  const std::string_view filter = arguments.Document("filter");
  TERRANE_RETURN_IF_ERROR(arguments.Finish());
  const access::UserDirectory& directory = command.shared.proxy.guard->users();
  const auto custom = directory.custom_roles();
  Documents found;
  for (const access::SharedAccount& account : AskedUsers(command)) {
    const v1::User& user = account->user;
    Builder info = DescribeUser(user, with_credentials && MayViewUser(command, user), with_custom_data);
    if (with_privileges) {
      const access::Grants grants(user.roles(), *custom, access::RoleRightsOf(user));
      info.Append("inheritedRoles", access::MongoRoles(access::WithIncluded(user.roles(), *custom)));
      info.Append("inheritedPrivileges", access::MongoPrivileges(grants.List()));
    }
    if (with_restrictions || (with_privileges && command.FollowsMongoDb())) {
      info.AppendArray("authenticationRestrictions",
                       user.restrictions().empty() ? kEmptyDocument : user.restrictions());
      info.Append("inheritedAuthenticationRestrictions", InheritedRestrictions("", user.roles(), *custom));
    }
    found.push_back(info.Append("mechanisms", MechanismsOfUser(user, directory.AllowsSha1())).Finish());
  }
  TERRANE_RETURN_IF_ERROR(KeepMatches(filter, &found));
  ArrayBuilder users;
  for (const std::string& info : found) users.AddDocument(info);
  command.reply.Append("users", users);
  return absl::OkStatus();
}

Documents VisibleUsers(const Command& command) {
  Documents documents;
  for (const access::SharedAccount& account : command.shared.proxy.guard->users().All()) {
    const v1::User& user = account->user;
    if (!MayViewUser(command, user)) continue;
    Builder entry = DescribeUser(user, /*with_credentials=*/true, /*with_custom_data=*/true);
    if (!user.restrictions().empty()) entry.AppendArray("authenticationRestrictions", user.restrictions());
    documents.push_back(entry.Finish());
  }
  return documents;
}

Documents VisibleRoles(const Command& command) {
  Documents documents;
  const access::Account& account = command.account();
  const auto custom = command.shared.proxy.guard->users().custom_roles();
  for (const auto& [key, role] : *custom) {
    if (!account.grants.Allow({access::action::kViewRole, access::PlaceOfRole(account, role.database())})) continue;
    const std::string database = role.database().empty() ? access::kAdminDatabase : role.database();
    Builder entry = Object("_id", StrCat(database, ".", role.name())).Append("role", role.name());
    entry.Append("db", database).Append("privileges", access::MongoPrivileges(role.privileges()));
    entry.Append("roles", access::MongoRoles(role.roles()));
    if (!role.restrictions().empty()) entry.AppendArray("authenticationRestrictions", role.restrictions());
    documents.push_back(entry.Finish());
  }
  return documents;
}

Documents VersionsOfAdmin(const Command& command) {
  const access::UserDirectory& directory = command.shared.proxy.guard->users();
  Documents documents = {Object("_id", "featureCompatibilityVersion").Append("version", kFeatureVersion).Finish()};
  if (directory.HasUsers() || !directory.custom_roles()->empty())
    documents.push_back(Object("_id", "authSchema").Append("currentVersion", 5).Finish());
  return documents;
}

}  // namespace

access::SharedAccount ManagedUser(const Command& command, std::string_view name, std::string_view database) {
  access::SharedAccount account = command.shared.proxy.guard->users().FindIn(name, database);
  if (account == nullptr || !account->user.database().empty() || !command.FollowsMongoDb()) return account;
  const bool is_external = database == access::kExternalDatabase && !access::HasPassword(account->user);
  // Users of the cluster log in anywhere, so they also change their own passwords there.
  const bool is_own = account->user.name() == command.user() && command.name == "updateUser" &&
                      !FindDirect(command.request.command, "roles") &&
                      !account->grants.Allow({access::action::kChangePassword, database});
  return database == access::kAdminDatabase || is_external || is_own ? account : nullptr;
}

std::string ReadRestrictions(Command& command) {
  constexpr std::string_view kName = "authenticationRestrictions";
  if (command.shared.proxy.guard->users().feature_level() < kVersion02Level) {
    if (command.arguments.IsSet(kName)) command.arguments.Fail(NeedsVersion02(command, kName));
    return "";
  }
  if (!command.arguments.Any(kName)) return "";
  return std::string(command.arguments.IsSet(kName) ? command.arguments.Array(kName) : kEmptyDocument);
}

ArrayBuilder InheritedRestrictions(std::string_view own, const access::Roles& roles,
                                   const access::CustomRoles& custom) {
  ArrayBuilder lists;
  const auto add = [&lists](std::string_view list) {
    if (list.size() > kEmptyDocument.size()) lists.Add(ValueView(Type::kArray, list));
  };
  add(own);
  for (const v1::UserRole& role : access::WithIncluded(roles, custom)) {
    if (const auto known = custom.find({role.database(), role.name()}); known != custom.end())
      add(known->second.restrictions());
  }
  return lists;
}

ArrayBuilder LoginMechanisms(const Command& command, std::string_view user) {
  const access::UserDirectory& directory = command.shared.proxy.guard->users();
  if (!directory.AllowsSha1()) return ArrayBuilder().Add(access::kScramSha256.name);
  const size_t dot = user.find('.');
  const access::SharedAccount account = directory.FindIn(user.substr(dot + 1), user.substr(0, dot));
  if (account != nullptr && access::HasPassword(account->user))
    return MechanismsOfUser(account->user, /*allows_sha1=*/true);
  return ArrayBuilder().Add(access::kScramSha1.name).Add(access::kScramSha256.name);
}

bool ShowsUsersOrRoles(const Command& command) {
  return (command.collection == kCollectionOfUsers || command.collection == kCollectionOfRoles ||
          command.collection == kCollectionOfVersions) &&
         command.FollowsMongoDb();
}

Task ReadUsersOrRoles(Command& command, Documents* documents) {
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  *documents = command.collection == kCollectionOfUsers   ? VisibleUsers(command)
               : command.collection == kCollectionOfRoles ? VisibleRoles(command)
                                                          : VersionsOfAdmin(command);
  co_return absl::OkStatus();
}

Task UsersInfo(Command& command) {
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  co_return AnswerUsersInfo(command);
}

}  // namespace terrane::mongo
