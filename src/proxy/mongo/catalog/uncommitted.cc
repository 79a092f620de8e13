#include "proxy/mongo/catalog/uncommitted.h"

#include "common/limits/feature_level.h"
#include "common/limits/transaction_limits.h"
#include "proxy/mongo/admin.h"

namespace terrane::mongo {
namespace {

Task ListForAll(Command& command, const std::string& collection) {
  v1::ConfigureCollectionRequest request;
  v1::ConfigureCollectionResponse response;
  request.set_name(collection);
  request.set_lists(true);
  const absl::Status status = co_await CallAdminAsProxy(command, request, &response);
  co_return IsMissingCollection(status) ? absl::OkStatus() : status;
}

}  // namespace

int64_t UnlistedUntil(const Command& command) {
  const proxy::Entrance& proxy = command.shared.proxy;
  if (command.transaction == nullptr || !command.FollowsMongoDb() ||
      proxy.routes->Get()->feature_level() < kVersion02Level)
    return 0;
  return (proxy.hybrid_clock->Present() + kTransactionLifetime).count();
}

Task NoteCreation(Command& command, bool is_new) {
  if (is_new && UnlistedUntil(command) != 0) command.transaction->NoteCreated(command.collection);
  if (is_new || !MayBeUncommitted(command, command.collection) ||
      (command.transaction != nullptr && command.transaction->created().contains(command.collection)))
    co_return absl::OkStatus();
  co_return co_await ListForAll(command, command.collection);
}

Task ListCreatedCollections(Command& command) {
  const auto transaction = command.shared.proxy.transactions->Find(*command.transaction_id);
  if (!transaction.ok()) co_return absl::OkStatus();
  const std::set<std::string> created = (*transaction)->created();
  for (const std::string& name : created) TERRANE_CO_RETURN_IF_ERROR(co_await ListForAll(command, name));
  co_return absl::OkStatus();
}

bool MayBeUncommitted(const Command& command, const std::string& collection) {
  const auto map = command.shared.proxy.routes->Get();
  const routing::CollectionRoutes* const routes = map->FindCollection(collection);
  return routes != nullptr && routes->unlisted_until_ms != 0 &&
         routes->unlisted_until_ms > command.shared.proxy.hybrid_clock->Present().count();
}

Task IsUncommitted(Command& command, const std::string& collection, bool* is_uncommitted) {
  *is_uncommitted = false;
  if (!MayBeUncommitted(command, collection)) co_return absl::OkStatus();
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));  // the transaction may just have ended
  if (!MayBeUncommitted(command, collection)) co_return absl::OkStatus();
  v1::FindOneRequest request;
  v1::FindOneResponse response;
  request.set_collection(collection);
  const absl::Status status = co_await command.Call(&proxy::DocumentHandlers::FindOne, request, &response);
  // In doubt it is listed, so that no dump misses documents.
  *is_uncommitted = status.ok() && !response.found();
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
