#include "cluster/access/view_reach.h"

#include <algorithm>
#include <set>

#include "common/base/strings.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::access {
namespace {

// For a name that the user may read directly, needs.h has the checks.
bool IsReadOnlyThroughView(const Grants& grants, std::string_view name, const ReadsOfView& reads_of_view) {
  const Need source = Need::On(name, action::kFind);
  if (grants.Allow(source)) return false;
  std::vector<std::string> readable;
  for (const v1::Privilege& privilege : grants.List()) {
    const bool is_here = privilege.database().empty() || privilege.database() == source.database;
    if (is_here && std::ranges::count(privilege.actions(), "find") > 0) readable.push_back(privilege.collection());
  }
  std::set<std::string, std::less<>> reached;
  while (!readable.empty()) {
    const std::string view = StrCat(source.database, ".", readable.back());
    readable.pop_back();
    for (const std::string& read : reads_of_view(view)) {
      if (reached.insert(read).second) readable.push_back(read);
    }
  }
  return reached.contains(source.collection);
}

}  // namespace

absl::Status CheckNewSourceOfView(const Grants& grants, const google::protobuf::Message& command,
                                  const ReadsOfView& reads_of_view, const Require& require) {
  if (const auto* const rename = dynamic_cast<const v1::RenameCollectionRequest*>(&command)) {
    if (!IsReadOnlyThroughView(grants, rename->to(), reads_of_view)) return absl::OkStatus();
    return require(Need::On(rename->name(), action::kFind));
  }
  const auto* const configure = dynamic_cast<const v1::ConfigureCollectionRequest*>(&command);
  if (configure == nullptr || (!configure->options().has_view_on() && !configure->options().has_pipeline()) ||
      !IsReadOnlyThroughView(grants, configure->name(), reads_of_view))
    return absl::OkStatus();
  return require({action::kFind, DatabaseIn(configure->name())});
}

}  // namespace terrane::access
