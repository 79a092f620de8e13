// terrane role ...: custom roles.
#include <algorithm>

#include "cluster/access/built_in_roles.h"
#include "cluster/access/grants.h"
#include "common/runtime/process.h"
#include "terrane/v1/access.pb.h"
#include "tools/cli_command.h"
#include "tools/json.h"
#include "tools/table.h"

namespace terrane::tools {
namespace {

struct RoleOptions {
  std::string name;
  std::vector<std::string> privileges;
  std::vector<std::string> roles;
};

absl::Status ReadPartsOfRole(const RoleOptions& options, access::Privileges* privileges, access::Roles* roles) {
  for (const std::string& text : options.privileges) {
    TERRANE_ASSIGN_OR_RETURN(*privileges->Add(), access::ParsePrivilege(text));
  }
  for (const std::string& text : options.roles) {
    TERRANE_ASSIGN_OR_RETURN(*roles->Add(), access::ParseRole(text));
  }
  return absl::OkStatus();
}

std::string PartsOfRole(const v1::CustomRole& role) {
  std::string parts;
  for (const v1::Privilege& privilege : role.privileges()) StrAppend(&parts, access::PrivilegeText(privilege), " ");
  if (!role.roles().empty()) StrAppend(&parts, "includes ", access::RolesText(role.roles()), " ");
  return parts.empty() ? "no privileges" : parts.substr(0, parts.size() - 1);
}

// The cluster passes over what a role lacks, as MongoDB does. But the operator would believe that the access is gone.
absl::Status CheckRoleHasWhatItLoses(Cli& cli, client::Client& client, const v1::RoleChange& change) {
  v1::ListRolesResponse list;
  TERRANE_RETURN_IF_ERROR(client.Administer(v1::ListRolesRequest(), &list, cli.Call()));
  for (const v1::CustomRole& role : list.roles()) {
    if (role.name() != change.name() || role.database() != change.database()) continue;
    const auto lacks = [&role](const std::string& part) {
      return NotFound("role ", role.name(), " does not have ", part, "; it has ", PartsOfRole(role));
    };
    for (const v1::UserRole& lost : change.revoke_roles()) {
      if (!access::HasRole(role.roles(), lost)) return lacks("the role " + access::RoleText(lost));
    }
    for (const v1::Privilege& lost : change.revoke_privileges()) {
      const auto has_it = [&lost](const v1::Privilege& had) {
        const auto has_action = [&had](const std::string& name) { return std::ranges::count(had.actions(), name) > 0; };
        return had.cluster() == lost.cluster() && had.database() == lost.database() &&
               had.collection() == lost.collection() && std::ranges::all_of(lost.actions(), has_action);
      };
      if (std::ranges::none_of(role.privileges(), has_it)) return lacks(access::PrivilegeText(lost));
    }
  }
  return absl::OkStatus();
}

template <v1::RoleChange::Kind kKind, bool kRevokes = false>
absl::StatusOr<int> ChangeCustomRole(Cli& cli, const RoleOptions& options) {
  v1::ChangeRoleRequest request;
  v1::RoleChange& change = *request.mutable_change();
  const size_t colon = options.name.find(':');
  change.set_kind(kKind);
  change.set_name(options.name.substr(0, colon));
  if (colon != std::string::npos) change.set_database(options.name.substr(colon + 1));
  TERRANE_RETURN_IF_ERROR(access::ParseRole(options.name).status());
  TERRANE_RETURN_IF_ERROR(
      kRevokes ? ReadPartsOfRole(options, change.mutable_revoke_privileges(), change.mutable_revoke_roles())
               : ReadPartsOfRole(options, change.mutable_grant_privileges(), change.mutable_grant_roles()));
  TERRANE_RETURN_IF_ERROR(access::CheckRoleChange(change));
  if (kKind == v1::RoleChange::UPDATE && options.privileges.empty() && options.roles.empty())
    return InvalidArgument("give --privilege or --role");
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  if (kRevokes) TERRANE_RETURN_IF_ERROR(CheckRoleHasWhatItLoses(cli, *client, change));
  v1::UserChangeResponse response;
  TERRANE_RETURN_IF_ERROR(client->Administer(request, &response, cli.Call()));
  const std::string done = kKind == v1::RoleChange::DROP ? "dropped"
                           : kKind == v1::RoleChange::UPDATE
                               ? "changed"
                               : "created. To give it: terrane user grant USER " + options.name;
  cli.Line(cli.json ? JsonObject().Add("name", options.name).Finish() : StrCat("role ", options.name, " is ", done));
  return kExitOk;
}

absl::StatusOr<int> ListCustomRoles(Cli& cli, const RoleOptions&) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  v1::ListRolesResponse list;
  TERRANE_RETURN_IF_ERROR(client->Administer(v1::ListRolesRequest(), &list, cli.Call()));
  if (cli.json) {
    cli.Line(ToJson(list));
    return kExitOk;
  }
  std::vector<std::vector<std::string>> rows;
  for (const access::BuiltInRole& role : access::BuiltInRoles())
    rows.push_back({StrCat(role.name, role.in_database.empty() ? "" : "[:DATABASE]"), "built in"});
  for (const v1::CustomRole& role : list.roles())
    rows.push_back({access::RoleText(access::NamedRole(role.name(), role.database())), PartsOfRole(role)});
  for (const std::string& line : Table({{}, {}}, rows)) cli.Line(line);
  return kExitOk;
}

}  // namespace

void AddRoleCommands(Command& root, Cli& cli) {
  Command& group = root.AddCommand("role", "Roles of your own: create, list, grant, revoke, drop");
  group.Alias("roles").ListedAs(kAccessListing).Hint("To give a user a role: terrane user grant USER ROLE");
  const auto options = std::make_shared<RoleOptions>();
  const auto add = [&](const std::string& name, const std::string& help, const std::string& example,
                       absl::StatusOr<int> (*run)(Cli&, const RoleOptions&)) {
    Command& command = AddCommand(group, cli, name, help, options, run).Example("terrane role " + example);
    if (name == "list") return;
    command.Add("name", &options->name, "Name of the role; within one database: clerk:shop").Required();
    if (name == "drop") return;
    command
        .Add("--privilege", &options->privileges,
             "Actions and their place: a collection, a database, * or cluster. May be repeated")
        .Type("ACTIONS:PLACE");
    command.Add("--role", &options->roles, "A role that it includes. May be repeated").Type("ROLE");
  };
  add("create", "Create a role", "create clerk:shop --privilege find,insert:shop.orders",
      ChangeCustomRole<v1::RoleChange::CREATE>);
  add("list", "List the roles with their privileges", "list", ListCustomRoles);
  add("grant", "Give a role more privileges or roles", "grant clerk:shop --privilege update:shop.orders",
      ChangeCustomRole<v1::RoleChange::UPDATE>);
  add("revoke", "Take privileges or roles from a role", "revoke clerk:shop --privilege insert:shop.orders",
      ChangeCustomRole<v1::RoleChange::UPDATE, true>);
  add("drop", "Remove a role, also from its users", "drop clerk:shop", ChangeCustomRole<v1::RoleChange::DROP>);
}

}  // namespace terrane::tools
