#include "proxy/mongo/cluster_settings.h"

#include "common/base/random.h"
#include "common/limits/feature_level.h"
#include "proxy/mongo/admin.h"

namespace terrane::mongo {

Task ChangeSettings(Command& command, const std::vector<std::pair<std::string, std::string>>& changes,
                    const std::optional<std::string>& expected) {
  const uint32_t level = command.shared.proxy.routes->Get()->feature_level();
  std::vector<v1::SetSettingRequest> requests;
  for (const auto& [name, value] : changes) {
    if (requests.empty() || level < kVersion03Level) {
      requests.emplace_back().set_name(name);
      requests.back().set_value(value);
    } else {
      v1::SettingValue& other = *requests.back().add_others();
      other.set_name(name);
      other.set_value(value);
    }
  }
  if (!requests.empty() && expected && level >= kVersion02Level) {
    requests.front().set_expected(*expected);
    requests.front().set_change_id(NewUniqueBytes());
  }
  for (v1::SetSettingRequest& request : requests) {
    v1::SetSettingResponse response;
    TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &response));
  }
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
