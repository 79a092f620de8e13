#include "backup/restore_resharding.h"

#include <thread>

#include "common/base/clock.h"
#include "common/base/polling.h"
#include "common/base/status.h"
#include "common/base/units.h"
#include "net/rpc/status.h"

namespace terrane::tools {

absl::Status ReshardForRestore(client::Client& client, v1::ReshardRequest request, const client::CallOptions& call,
                               const Tell& tell) {
  request.set_allow_missing_key(true);
  request.set_keep_old_ms(1);
  v1::ShowReshardingRequest show;
  show.set_name(request.name());
  const MonotonicTime began = Clock::System()->Now();
  const auto pause = [&](const std::string& line) {
    std::this_thread::sleep_for(PauseBetweenLooks(Clock::System()->Now() - began));
    return tell(line);
  };
  v1::ReshardingStatus shown;
  absl::Status begun = client.Administer(request, &shown, call);
  while (rpc::ReasonOf(begun) == v1::ErrorDetail::MIGRATION_CONFLICT) {
    TERRANE_RETURN_IF_ERROR(pause(StrCat(request.name(), " waits: ", MessageOf(begun))));
    begun = client.Administer(request, &shown, call);
  }
  TERRANE_RETURN_IF_ERROR(begun);
  while (shown.has_resharding() && shown.resharding().stage() != v1::Resharding::DONE) {
    const v1::Resharding& record = shown.resharding();
    if (record.stage() == v1::Resharding::CANCELLED)
      return FailedPrecondition("its resharding was cancelled: ", record.reason());
    TERRANE_RETURN_IF_ERROR(
        pause(StrCat("giving ", request.name(), " its next shard key: ", FormatCount(record.progress().documents()),
                     " of ", FormatCount(record.progress().documents_total()), " documents")));
    TERRANE_RETURN_IF_ERROR(client.Administer(show, &shown, call));
  }
  return absl::OkStatus();
}

}  // namespace terrane::tools
