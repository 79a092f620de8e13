#include "proxy/mongo/sharding/shared_steps.h"

#include "common/limits/feature_level.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/collection_kinds.h"
#include "terrane/v1/placement.pb.h"

namespace terrane::mongo {
namespace {

// Waits until the resharding has ended. It fails unless it ends as `cancels` says.
Task AwaitResharding(Command& command, v1::ReshardingStatus shown, bool cancels) {
  v1::ShowReshardingRequest show;
  show.set_name(command.collection);
  const v1::Resharding begun = shown.resharding();
  while (shown.has_resharding() && shown.resharding().id() == begun.id()) {
    const v1::Resharding::Stage stage = shown.resharding().stage();
    if (stage == v1::Resharding::KEEPING_OLD || stage == v1::Resharding::DONE)
      co_return co_await RefreshRoutes(command);
    if (stage == v1::Resharding::CANCELLED) {
      if (cancels) co_return absl::OkStatus();
      co_return Error(Code::kOperationFailed, command.collection, " was not resharded: ", shown.resharding().reason());
    }
    TERRANE_CO_RETURN_IF_ERROR(co_await command.PauseBeforeAskingAgain());
    TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, show, &shown));
  }
  if (begun.id() == 0) co_return absl::OkStatus();  // it has this key already
  co_return Error(Code::kOperationFailed, command.collection, " was dropped or resharded again meanwhile");
}

}  // namespace

Task AwaitMove(Command& command, uint64_t id, bool aborts) {
  v1::ShowMigrationRequest show;
  v1::ShowMigrationResponse shown;
  show.set_id(id);
  while (shown.migration().stage() != v1::Migration::DONE && shown.migration().stage() != v1::Migration::ABORTED) {
    TERRANE_CO_RETURN_IF_ERROR(co_await command.PauseBeforeAskingAgain());
    TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, show, &shown));
  }
  if (aborts == (shown.migration().stage() == v1::Migration::ABORTED)) co_return absl::OkStatus();
  if (aborts) co_return Error(Code::kOperationFailed, "move ", id, " was committed before it could be aborted");
  co_return Error(Code::kOperationFailed, "move ", id, " was aborted: ", shown.migration().reason());
}

Task MoveChunkTo(Command& command, CollectionId collection, const std::string& key, std::string_view to, uint64_t* id) {
  const auto is_there = [&] {
    const auto map = command.shared.proxy.routes->Get();
    const routing::ChunkRoute* const route = map->Find(collection, key);
    return route != nullptr && route->shard == to;
  };
  if (is_there()) co_return absl::OkStatus();
  v1::MoveChunkRequest request;
  v1::MoveChunkResponse begun;
  request.set_collection(command.collection);
  request.set_key(key);
  request.set_target(std::string(to));
  const absl::Status status = co_await CallAdmin(command, request, &begun);
  if (absl::IsFailedPrecondition(status) || absl::IsInvalidArgument(status)) {
    TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
    if (is_there()) co_return absl::OkStatus();  // the balancer was faster
  }
  TERRANE_CO_RETURN_IF_ERROR(status);
  *id = begun.migration().id();
  co_return co_await AwaitMove(command, *id);
}

void TellOfMove(Command& command, uint64_t id) {
  if (id == 0) return;
  command.reply.Append("millis", Narrow((Clock::System()->Now() - command.began) / std::chrono::milliseconds(1)));
  command.reply.Append("move", Narrow(static_cast<int64_t>(id)));
}

Task SetPin(Command& command, const std::string& key, bool pinned) {
  v1::PinChunkRequest request;
  v1::PinChunkResponse response;
  request.set_collection(command.collection);
  request.set_key(key);
  request.set_pinned(pinned);
  co_return co_await CallAdmin(command, request, &response);
}

Task RunResharding(Command& command, v1::ReshardRequest& request) {
  // An older metadata service would ignore these.
  if (request.kind() != v1::NEW_KEY || !request.zones().empty() || !request.shards().empty())
    TERRANE_CO_RETURN_IF_ERROR(NeedsVersion02(command, StrCat("this ", command.name)));
  v1::ReshardingStatus begun;
  request.set_name(command.collection);
  request.set_allow_missing_key(command.shared.proxy.routes->Get()->feature_level() >= kOptionsLevel);
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &begun));
  co_return co_await AwaitResharding(command, begun, /*cancels=*/false);
}

Task CancelResharding(Command& command) {
  v1::SteerReshardingRequest request;
  v1::ReshardingStatus cancelled;
  request.set_name(command.collection);
  request.set_wish(v1::CANCEL_RESHARDING);
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &cancelled));
  co_return co_await AwaitResharding(command, cancelled, /*cancels=*/true);
}

}  // namespace terrane::mongo
