#include "access/roles.h"

#include <algorithm>
#include <array>

#include "common/status.h"
#include "document/utf8.h"

namespace terrane::access {
namespace {

// By v1::UserRole::Kind.
constexpr std::array<std::string_view, 4> kRoleNames = {"", "read", "readWrite", "admin"};
constexpr size_t kLongestUserName = 64;  // as the common name of a certificate
constexpr size_t kLongestDatabase = 118;
constexpr int kMostRoles = 1000;

bool IsKnown(v1::UserRole::Kind kind) {
  return kind >= v1::UserRole::READ && kind <= v1::UserRole::ADMIN;
}

v1::UserRole::Kind LeastKindFor(Level level) {
  if (level == Level::kRead) return v1::UserRole::READ;
  return level == Level::kWrite ? v1::UserRole::READ_WRITE : v1::UserRole::ADMIN;
}

bool IsPlainText(std::string_view text) {
  return document::IsUtf8(text) && std::ranges::none_of(text, [](unsigned char c) { return c < ' ' || c == 0x7f; });
}

absl::Status CheckRole(const v1::UserRole& role) {
  if (!IsKnown(role.kind())) return InvalidArgument("a role must be read, readWrite or admin");
  const std::string& database = role.database();
  if (database.size() <= kLongestDatabase && IsPlainText(database) &&
      database.find_first_of(".*: $/\\\"") == std::string::npos)
    return absl::OkStatus();
  return InvalidArgument("a role is for a database, such as readWrite:shop, or for the cluster, such as readWrite; \"",
                         database.substr(0, kLongestDatabase), "\" is not the name of a database");
}

}  // namespace

bool Allows(const Roles& roles, const Need& need) {
  if (need.level <= Level::kLogin) return true;
  return std::any_of(roles.begin(), roles.end(), [&](const v1::UserRole& role) {
    return IsKnown(role.kind()) && role.kind() >= LeastKindFor(need.level) &&
           (role.database().empty() || role.database() == need.database);
  });
}

absl::Status CheckRight(const v1::User& user, const Need& need, std::string_view what) {
  if (Allows(user.roles(), need)) return absl::OkStatus();
  v1::UserRole missing;
  missing.set_kind(LeastKindFor(need.level));
  missing.set_database(std::string(need.database.substr(0, kLongestDatabase)));
  return MakeStatus(absl::StatusCode::kPermissionDenied, "user ", user.name(), " may not run ", what,
                    ": it needs the role ", RoleText(missing), ", and the user has ", RolesText(user.roles()));
}

absl::StatusOr<v1::UserRole> ParseRole(std::string_view text) {
  const size_t colon = text.find(':');
  const auto* const name = std::find(kRoleNames.begin() + 1, kRoleNames.end(), text.substr(0, colon));
  if (name == kRoleNames.end() || colon + 1 == text.size()) {
    return InvalidArgument("no role \"", text,
                           "\". Roles: read, readWrite and admin for the cluster; read:DATABASE, readWrite:DATABASE "
                           "and admin:DATABASE for one database");
  }
  v1::UserRole role;
  role.set_kind(static_cast<v1::UserRole::Kind>(name - kRoleNames.begin()));
  if (colon != std::string_view::npos) role.set_database(std::string(text.substr(colon + 1)));
  TERRANE_RETURN_IF_ERROR(CheckRole(role));
  return role;
}

std::string RoleText(const v1::UserRole& role) {
  return StrCat(IsKnown(role.kind()) ? kRoleNames[static_cast<size_t>(role.kind())] : "unknown",
                role.database().empty() ? "" : ":", role.database());
}

std::string RolesText(const Roles& roles) {
  std::string text;
  for (const v1::UserRole& role : roles) StrAppend(&text, text.empty() ? "" : ", ", RoleText(role));
  return text.empty() ? "no role" : text;
}

absl::Status CheckRoles(const Roles& roles) {
  if (roles.size() > kMostRoles) return InvalidArgument("a user may have up to ", kMostRoles, " roles");
  for (const v1::UserRole& role : roles) TERRANE_RETURN_IF_ERROR(CheckRole(role));
  return absl::OkStatus();
}

absl::Status CheckUserName(std::string_view name) {
  // Names in brackets stand for processes of the cluster.
  if (!name.empty() && name.size() <= kLongestUserName && IsPlainText(name) && name.front() != '(')
    return absl::OkStatus();
  return InvalidArgument("the name of a user has 1 to ", kLongestUserName,
                         " bytes of UTF-8, has no control characters, and does not begin with (");
}

}  // namespace terrane::access
