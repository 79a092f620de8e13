#include "cluster/access/audit_choice.h"

#include <algorithm>

#include "cluster/access/actions.h"
#include "common/base/status.h"

namespace terrane::access {

absl::Status AuditChoice::Check() const {
  const auto is_pattern = [](std::string_view name) { return name != "*" && name.find('*') != name.npos; };
  for (const std::string& text : places) {
    const Need place = Need::On(text, 0);
    if (place.database.empty() || place.database.find(' ') != std::string_view::npos || text.ends_with('.') ||
        is_pattern(place.database) || is_pattern(place.collection))
      return InvalidArgument("audit-access: expected shop.orders, shop, *.orders or *, not \"", text, "\"");
  }
  return absl::OkStatus();
}

bool AuditChoice::Covers(std::string_view database, std::string_view collection) const {
  const auto meet = [](std::string_view chosen, std::string_view asked) {
    return chosen.empty() || chosen == "*" || asked.empty() || chosen == asked;
  };
  return std::ranges::any_of(places, [&](const std::string& text) {
    const Need place = Need::On(text, 0);
    return meet(place.database, database) && meet(place.collection, collection);
  });
}

}  // namespace terrane::access
