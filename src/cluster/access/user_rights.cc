#include "cluster/access/user_rights.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_format.h"
#include "common/base/strings.h"
#include "common/limits/stream_collection.h"
#include "document/builder.h"

namespace terrane::access {
namespace {

std::string PatternOfName(std::string_view name) {
  std::string pattern;
  for (const char c : name) {
    const auto byte = static_cast<unsigned char>(c);
    pattern +=
        absl::ascii_isascii(byte) && !absl::ascii_isalnum(byte) ? absl::StrFormat("\\x%02x", byte) : std::string(1, c);
  }
  return pattern;
}

// Unlike comparisons, patterns do not depend on the collation that a request names. A document without a scope is no
// position.
std::string FilterOfVisiblePositions(const Grants& grants) {
  if (grants.Allow({action::kFind}) ||
      !grants.Allow({action::kOnDatabases, DatabaseIn(kStreamCollection), "", Need::Kind::kSomewhere}))
    return "";
  document::ArrayBuilder readable;
  for (const v1::Privilege& privilege : grants.List()) {
    if (std::ranges::count(privilege.actions(), "find") == 0) continue;
    const std::string &database = privilege.database(), &collection = privilege.collection();
    readable.Add(document::Value::Regex(
        StrCat("^", database.empty() ? "[^.]+" : PatternOfName(database),
               collection.empty() ? R"((\.|\z))" : StrCat(R"(\.)", PatternOfName(collection), R"(\z)")),
        ""));
  }
  document::Builder foreign;
  foreign.Append(kScopeOfStream, document::Builder().Append("$type", "string").Append("$nin", readable));
  return document::Builder().Append("$nor", document::ArrayBuilder().Add(foreign)).Finish();
}

}  // namespace

UserRights::UserRights(std::string roles_variable, Grants grants)
    : frames::UserRoles{std::move(roles_variable)},
      grants_(std::move(grants)),
      visible_positions_(FilterOfVisiblePositions(grants_)) {}

}  // namespace terrane::access
