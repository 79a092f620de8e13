#include "tools/importer/mongo_uri.h"

#include <algorithm>
#include <array>

#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "common/base/strings.h"

namespace terrane::tools {

bool IsMongoUri(std::string_view text) {
  return text.starts_with("mongodb://") || text.starts_with("mongodb+srv://");
}

std::vector<std::string> RemoveOptionsOfApplications(std::string* uri) {
  constexpr std::array<std::string_view, 8> kOfApplications = {
      "timeoutms", "maxconnecting", "uuidrepresentation", "servermonitoringmode", "maxlifetimems",
      "tz_aware",  "connect",       "monitorcommands"};
  std::vector<std::string> removed;
  const size_t mark = uri->find('?');
  if (mark == std::string::npos) return removed;
  std::vector<std::string> kept;
  for (const absl::string_view option : absl::StrSplit(uri->substr(mark + 1), '&')) {
    const absl::string_view name = option.substr(0, option.find('='));
    const bool is_known = std::ranges::count(kOfApplications, absl::AsciiStrToLower(name)) > 0;
    is_known ? removed.emplace_back(name) : kept.emplace_back(option);
  }
  *uri = StrCat(uri->substr(0, mark), kept.empty() ? "" : "?", absl::StrJoin(kept, "&"));
  return removed;
}

std::string WithoutPassword(const std::string& uri) {
  const size_t hosts = uri.find("//") + 2, at = uri.find('@'), colon = uri.find(':', hosts);
  if (at > uri.find_first_of("/?", hosts) || at == std::string::npos || colon > at) return uri;
  return uri.substr(0, colon) + uri.substr(at);
}

bool IsServerDatabase(std::string_view name) {
  return name == "admin" || name == "config" || name == "local";
}

bool IsServerCollection(std::string_view name) {
  return name == "system.views" || name == "system.profile" || name.starts_with("system.buckets.");
}

}  // namespace terrane::tools
