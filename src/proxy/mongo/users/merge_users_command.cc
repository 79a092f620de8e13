// _mergeAuthzCollections: mongorestore has put the users and roles of a dump into two collections, and asks to take them over.
#include <algorithm>

#include "cluster/access/mongo_roles.h"
#include "cluster/access/user_copy.h"
#include "common/limits/feature_level.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/collection_kinds.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/read/reading.h"
#include "proxy/mongo/users/user_lookup.h"
#include "terrane/v1/backup.pb.h"

namespace terrane::mongo {
namespace {

std::string_view TextOfEntry(std::string_view entry, std::string_view name) {
  return Arguments("entry", entry).Text(name);
}

// Those of `database`, or all if that is empty.
Task ReadDumped(Command& command, std::string_view collection, std::string_view database, Documents* entries) {
  if (collection.empty()) co_return absl::OkStatus();
  TERRANE_CO_RETURN_IF_ERROR(CheckNamespace(collection));
  TERRANE_CO_RETURN_IF_ERROR(command.Require(access::Need::On(collection, access::action::kInsert)));
  command.collection = collection;
  const CursorOptions options;
  TERRANE_CO_RETURN_IF_ERROR(co_await ReadAll(command, kEmptyDocument, options, entries));
  std::erase_if(*entries,
                [&](const std::string& entry) { return !database.empty() && TextOfEntry(entry, "db") != database; });
  const auto is_restricted = [](const std::string& entry) { return !access::RestrictionsOfMongo(entry).empty(); };
  co_return std::ranges::any_of(*entries, is_restricted) ? NeedsVersion02(command, "authenticationRestrictions")
                                                         : absl::OkStatus();
}

absl::Status AddDumpedUser(const Command& command, std::string_view entry, v1::RestoreUsersRequest* dumped) {
  const std::string_view database = TextOfEntry(entry, "db");
  v1::User& user = *dumped->add_users() = access::UserOfMongo(entry, command.FollowsMongoDb());
  user.set_restrictions(std::string(access::RestrictionsOfMongo(entry)));
  if (std::ranges::count(dumped->users(), user.name(), &v1::User::name) > 1)
    return InvalidArgument("another database has a user with this name, which needs the compatibility mongodb");
  const bool by_sha1 = user.has_sha1_keys() && command.shared.proxy.guard->users().AllowsSha1();
  if (!user.has_keys() && !by_sha1 && database != access::kExternalDatabase)
    return InvalidArgument("it has no password for SCRAM-SHA-256; set its password again before the dump");
  const std::string_view roles = Arguments("entry", entry).Array("roles");
  TERRANE_ASSIGN_OR_RETURN(*user.mutable_roles(),
                           access::RolesOfMongo(roles.empty() ? kEmptyDocument : roles, database));
  return absl::OkStatus();
}

absl::StatusOr<v1::RestoreUsersRequest> TranslateDumped(const Command& command, const Documents& users,
                                                        const Documents& roles) {
  v1::RestoreUsersRequest dumped;
  for (const std::string& entry : roles) {
    absl::StatusOr<v1::CustomRole> role = access::CustomRoleOfMongo(entry);
    if (!role.ok()) return Annotate(role.status(), StrCat("role ", TextOfEntry(entry, "_id")));
    role->set_restrictions(std::string(access::RestrictionsOfMongo(entry)));
    *dumped.add_roles() = *std::move(role);
  }
  for (const std::string& entry : users)
    TERRANE_RETURN_IF_ERROR(
        Annotate(AddDumpedUser(command, entry, &dumped), StrCat("user ", TextOfEntry(entry, "_id"))));
  return dumped;
}

using UserChanges = std::vector<std::unique_ptr<google::protobuf::Message>>;

template <typename Request>
Request& AddUserChange(UserChanges* changes) {
  return static_cast<Request&>(*changes->emplace_back(std::make_unique<Request>()));
}

// What makes the existing users and roles equal to the dumped ones. The user who restores stays as it is, so that it can go on.
UserChanges ChangesToReplace(const Command& command, const v1::RestoreUsersRequest& dumped) {
  UserChanges changes;
  const bool can_restrict = command.shared.proxy.guard->users().feature_level() >= kVersion02Level;
  const std::string unrestricted(can_restrict ? kEmptyDocument : "");
  for (const v1::CustomRole& role : dumped.roles()) {
    v1::RoleChange& change = *AddUserChange<v1::ChangeRoleRequest>(&changes).mutable_change();
    change.set_name(role.name());
    change.set_database(role.database());
    change.set_revoke_all_privileges(true);
    change.set_revoke_all_roles(true);
    *change.mutable_grant_privileges() = role.privileges();
    *change.mutable_grant_roles() = role.roles();
    change.set_restrictions(role.restrictions().empty() ? unrestricted : role.restrictions());
  }
  for (const v1::User& user : dumped.users()) {
    const access::MongoName name = access::MongoNameOf(user);
    const access::SharedAccount present = ManagedUser(command, name.user, name.db);
    if (present != nullptr && present->user.name() == command.user()) continue;
    auto& update = AddUserChange<v1::UpdateUserRequest>(&changes) = access::UpdateToEqual(user);
    if (user.restrictions().empty()) update.set_restrictions(unrestricted);
    if (present != nullptr) update.set_database(present->user.database());
  }
  return changes;
}

}  // namespace

Task MergeUsersAndRoles(Command& command) {
  Arguments& arguments = command.arguments;
  const std::string_view database = arguments.Text("db"), of_users = arguments.Text("tempUsersCollection"),
                         of_roles = arguments.Text("tempRolesCollection");
  const bool replaces = arguments.Flag("drop");
  TERRANE_CO_RETURN_IF_ERROR(arguments.Finish());
  TERRANE_CO_RETURN_IF_ERROR(command.Require({access::action::kCreateRole | access::action::kGrantRole}));
  Documents users;
  Documents roles;
  TERRANE_CO_RETURN_IF_ERROR(co_await ReadDumped(command, of_users, database, &users));
  TERRANE_CO_RETURN_IF_ERROR(co_await ReadDumped(command, of_roles, database, &roles));
  absl::StatusOr<v1::RestoreUsersRequest> dumped = TranslateDumped(command, users, roles);
  if (!dumped.ok()) co_return dumped.status();
  v1::RestoreUsersResponse restored;
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, *dumped, &restored));
  const UserChanges changes = replaces ? ChangesToReplace(command, *dumped) : UserChanges();
  for (const auto& change : changes) {
    v1::UserChangeResponse response;
    TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, *change, &response));
  }
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
