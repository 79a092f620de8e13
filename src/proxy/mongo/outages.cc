#include "proxy/mongo/outages.h"

#include <memory>

#include "net/frames/missing_shards.h"
#include "proxy/mongo/admin.h"

namespace terrane::mongo {

void PrepareForOutages(Command& command) {
  if (command.transaction != nullptr) return;
  command.call().waivers().default_deadline = true;
  command.call().waivers().newest_names = command.read.or_stale();
}

void ReadAllowPartialResults(Command& command) {
  // A mongod ignores the field.
  if (!command.arguments.Flag("allowPartialResults") || command.transaction != nullptr ||
      command.shared.topology.pose() != Pose::kMongos)
    return;
  std::optional<std::chrono::nanoseconds> patience;
  // The other shards may have to be asked again afterwards.
  if (command.max_time) patience = std::chrono::nanoseconds(*command.max_time) * 3 / 4;
  command.call().AllowMissingShards(std::make_shared<frames::MissingShards>(patience));
}

Task CheckRoutesAreEnough(Command& command, bool* is_enough) {
  *is_enough = false;
  if (!command.call().waivers().newest_names) co_return absl::OkStatus();
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  *is_enough = command.shared.proxy.refresher->IsServiceAway();
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
