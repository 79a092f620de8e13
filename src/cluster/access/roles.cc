#include "cluster/access/roles.h"

#include <algorithm>
#include <set>
#include <vector>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "cluster/access/built_in_roles.h"
#include "cluster/access/restrictions.h"
#include "cluster/access/user_names.h"
#include "cluster/workload/filter_shape.h"
#include "common/base/status.h"
#include "common/base/suggest.h"
#include "common/limits/collection_name.h"
#include "document/utf8.h"

namespace terrane::access {
namespace {

using workload::Excerpt;

constexpr size_t kLongestRoleName = 64;
// Enough for the subject of a certificate. The user's token must fit into 1,024 bytes.
constexpr size_t kLongestUserName = 512;
constexpr size_t kLongestDatabase = 118;
constexpr int kMostRoles = 1000;
constexpr std::string_view kCluster = "cluster";

bool IsPlainText(std::string_view text) {
  return document::IsUtf8(text) && std::ranges::none_of(text, [](unsigned char c) { return c < ' ' || c == 0x7f; });
}

bool IsDatabase(std::string_view name) {
  return name.size() <= kLongestDatabase && IsPlainText(name) && name.find_first_of(".*: $/\\\"") == std::string::npos;
}

absl::Status CheckRole(const v1::UserRole& role) {
  const BuiltInRole* const built_in = FindBuiltIn(role);
  if (role.kind() == v1::UserRole::NAMED ? role.name().empty() : built_in == nullptr || !role.name().empty())
    return InvalidArgument("a role must be read, readWrite or admin, or have the kind NAMED and a name");
  if (role.name().size() > kLongestRoleName || !IsPlainText(role.name()) || role.name().find(':') != std::string::npos)
    return InvalidArgument("the name of a role has up to ", kLongestRoleName,
                           " bytes, and no colon or control character");
  if (!IsDatabase(role.database())) {
    return InvalidArgument(
        "a role is for a database, such as readWrite:shop, or for the cluster, such as readWrite; \"",
        Excerpt(role.database(), kLongestDatabase), "\" is not the name of a database");
  }
  if (built_in != nullptr && built_in->in_database.empty() && !role.database().empty())
    return InvalidArgument("the role ", role.name(), " is only for the whole cluster; leave out the database");
  return absl::OkStatus();
}

absl::Status CheckPrivilege(const v1::Privilege& privilege) {
  if (!IsDatabase(privilege.database()))
    return InvalidArgument("\"", Excerpt(privilege.database(), kLongestDatabase), "\" is not the name of a database");
  if (privilege.collection().size() > kMaxCollectionNameBytes || !IsPlainText(privilege.collection()))
    return InvalidArgument("\"", Excerpt(privilege.collection()), "\" is not the name of a collection");
  if (privilege.cluster() && !(privilege.database().empty() && privilege.collection().empty()))
    return InvalidArgument("a privilege on the cluster names no database and no collection");
  for (const std::string& name : privilege.actions()) {
    if (ActionNamed(name)) continue;
    const std::vector<std::string_view> known = NamesOf(action::kAll);
    const std::string shown = Excerpt(name, kLongestRoleName);
    return InvalidArgument("no action \"", shown, "\"", DidYouMean(shown, {known.begin(), known.end()}));
  }
  return absl::OkStatus();
}

}  // namespace

bool SameRole(const v1::UserRole& a, const v1::UserRole& b) {
  return a.kind() == b.kind() && a.database() == b.database() && a.name() == b.name();
}

bool HasRole(const Roles& roles, const v1::UserRole& role) {
  return std::ranges::any_of(roles, [&](const v1::UserRole& other) { return SameRole(other, role); });
}

v1::UserRole NamedRole(std::string_view name, std::string_view database) {
  return RoleOf({name, v1::UserRole::NAMED, "", ""}, database);
}

bool AdministersUsers(const Roles& roles) {
  return std::ranges::any_of(roles, [](const v1::UserRole& role) {
    return role.database().empty() && (role.kind() == v1::UserRole::ADMIN || role.name() == "userAdmin");
  });
}

Roles WithIncluded(const Roles& roles, const CustomRoles& custom) {
  Roles all;
  std::set<std::string> seen;
  const auto add = [&](const Roles& more) {
    for (const v1::UserRole& role : more) {
      if (seen.insert(RoleText(role)).second) *all.Add() = role;
    }
  };
  add(roles);
  for (int i = 0; i < all.size(); ++i) {
    if (const auto known = custom.find({all[i].database(), all[i].name()}); known != custom.end())
      add(known->second.roles());
  }
  return all;
}

absl::StatusOr<v1::UserRole> ParseRole(std::string_view text) {
  const size_t colon = text.find(':');
  if (colon == 0 || text.empty() || colon + 1 == text.size())
    return InvalidArgument("no role \"", text, "\"; expected ROLE or ROLE:DATABASE, such as readWrite:shop");
  const std::string_view name = text.substr(0, colon);
  const std::string_view database = colon == std::string_view::npos ? "" : text.substr(colon + 1);
  const auto built_in = std::ranges::find(BuiltInRoles(), name, &BuiltInRole::name);
  for (const BuiltInRole& known : BuiltInRoles()) {
    if (name != known.name && (name == known.in_database || name == known.in_cluster))
      return InvalidArgument("no role ", name, "; that is MongoDB's name for ", known.name);
  }
  v1::UserRole role = built_in != BuiltInRoles().end() ? RoleOf(*built_in, database) : NamedRole(name, database);
  TERRANE_RETURN_IF_ERROR(CheckRole(role));
  return role;
}

std::string RoleText(const v1::UserRole& role) {
  const BuiltInRole* const built_in = FindBuiltIn(role);
  const std::string_view name = built_in != nullptr ? built_in->name : role.name();
  return StrCat(name.empty() ? "unknown" : name, role.database().empty() ? "" : ":", role.database());
}

std::string RolesText(const Roles& roles) {
  std::string text;
  for (const v1::UserRole& role : roles) StrAppend(&text, text.empty() ? "" : ", ", RoleText(role));
  return text.empty() ? "no role" : text;
}

absl::StatusOr<v1::Privilege> ParsePrivilege(std::string_view text) {
  const size_t colon = text.find(':');
  const std::string_view place = colon == std::string_view::npos ? "" : text.substr(colon + 1);
  if (colon == 0 || place.empty() || place.starts_with('.') || place.ends_with('.'))
    return InvalidArgument("no privilege \"", text, "\"; expected ACTIONS:PLACE, such as find,insert:shop.orders");
  v1::Privilege privilege;
  const Need named = Need::On(place, 0);
  privilege.set_cluster(place == kCluster);
  if (!privilege.cluster() && named.database != "*") privilege.set_database(std::string(named.database));
  if (named.collection != "*") privilege.set_collection(std::string(named.collection));
  for (const absl::string_view name : absl::StrSplit(ToAbsl(text.substr(0, colon)), ','))
    privilege.add_actions(std::string(name));
  TERRANE_RETURN_IF_ERROR(CheckPrivilege(privilege));
  // It would have no effect, which is a mistake when a person has typed it.
  for (const std::string& name : privilege.actions()) {
    const Actions actions = ActionNamed(name).value_or(0);
    if (actions == 0 || (actions & (privilege.cluster() ? action::kOnCluster : action::kOnDatabases)) != 0) continue;
    return InvalidArgument("the action ", name, " is for ",
                           privilege.cluster() ? "a collection or database" : "the cluster", "; write ", name, ":",
                           privilege.cluster() ? "*" : kCluster);
  }
  return privilege;
}

std::string PrivilegeText(const v1::Privilege& privilege) {
  std::string place = privilege.database().empty() ? "*" : privilege.database();
  if (!privilege.collection().empty() || place == kCluster)
    StrAppend(&place, ".", privilege.collection().empty() ? "*" : privilege.collection());
  return StrCat(absl::StrJoin(privilege.actions(), ","), ":", privilege.cluster() ? kCluster : place);
}

absl::Status CheckRoles(const Roles& roles) {
  if (roles.size() > kMostRoles) return InvalidArgument("a user or role may have up to ", kMostRoles, " roles");
  for (const v1::UserRole& role : roles) TERRANE_RETURN_IF_ERROR(CheckRole(role));
  return absl::OkStatus();
}

absl::Status CheckRoleChange(const v1::RoleChange& change) {
  for (const BuiltInRole& known : BuiltInRoles()) {
    const std::string& name = change.name();
    if (!name.empty() && (name == known.name || name == known.in_database || name == known.in_cluster))
      return InvalidArgument(name, " is a built-in role, which cannot be created, changed or dropped");
  }
  if (!v1::RoleChange::Kind_IsValid(change.kind())) return InvalidArgument("kind must be CREATE, UPDATE or DROP");
  TERRANE_RETURN_IF_ERROR(CheckRole(NamedRole(change.name(), change.database())));
  // MongoDB's drivers name a role of the cluster by this database.
  if (change.database() == "admin") return InvalidArgument("a custom role is not for admin; leave out the database");
  TERRANE_RETURN_IF_ERROR(Restrictions().Add(change.restrictions()));
  TERRANE_RETURN_IF_ERROR(CheckRoles(change.grant_roles()));
  TERRANE_RETURN_IF_ERROR(CheckRoles(change.revoke_roles()));
  for (const Privileges* privileges : {&change.grant_privileges(), &change.revoke_privileges()}) {
    for (const v1::Privilege& privilege : *privileges) TERRANE_RETURN_IF_ERROR(CheckPrivilege(privilege));
  }
  return absl::OkStatus();
}

absl::Status CheckUserName(std::string_view name) {
  // Names in brackets stand for processes of the cluster.
  if (!name.empty() && name.size() <= kLongestUserName && IsPlainText(name) && name.front() != '(')
    return absl::OkStatus();
  return InvalidArgument("the name of a user has 1 to ", kLongestUserName,
                         " bytes of UTF-8, has no control characters, and does not begin with (");
}

absl::Status CheckDatabaseOfUser(std::string_view database) {
  if (database == kExternalDatabase || (IsDatabase(database) && database != "local")) return absl::OkStatus();
  return InvalidArgument("a user cannot belong to the database \"", Excerpt(database, kLongestDatabase), "\"");
}

}  // namespace terrane::access
