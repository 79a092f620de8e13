// setFeatureCompatibilityVersion. As in MongoDB, it ends an upgrade.
#include "proxy/mongo/admin.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/protocol/versions.h"

namespace terrane::mongo {

Task SetFeatureCompatibilityVersion(Command& command) {
  const std::string_view version = command.arguments.Text(command.name);
  const bool confirmed = command.arguments.Flag("confirm");
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  if (version != kFeatureVersion) {
    co_return Error(Code::kUnknownFeatureVersion, "the feature compatibility version cannot be '", version,
                    "'; Terrane has only '", kFeatureVersion, "'");
  }
  if (!confirmed) {
    co_return Error(Code::kUnconfirmedFeatureVersion, command.name,
                    " needs confirm: true. Like `terrane upgrade finish`, it ends the way back to older programs");
  }
  v1::FinishUpgradeRequest request;
  v1::FinishUpgradeResponse response;
  co_return co_await ChangeCollections(command, request, &response);
}

}  // namespace terrane::mongo
