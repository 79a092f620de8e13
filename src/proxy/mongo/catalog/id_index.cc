#include "proxy/mongo/catalog/id_index.h"

#include "common/limits/feature_level.h"
#include "document/index/index_key.h"
#include "document/key_encoding.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/index_specs.h"

namespace terrane::mongo {
namespace {

using IdIndexState = std::optional<v1::Index::State>;  // nullopt: it is not stored

Task FetchIdIndex(Command& command, IdIndexState* state) {
  v1::ListIndexesRequest request;
  v1::ListIndexesResponse response;
  request.set_collection(command.collection);
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &response));
  state->reset();
  for (const v1::IndexInfo& info : response.indexes()) {
    if (IsIdIndex(info.index())) *state = info.index().state();
  }
  co_return absl::OkStatus();
}

bool HasLongId(std::string_view bson) {
  if (bson.size() < document::kMaxIndexedBytes / 4) return false;  // a key can be longer than its BSON
  std::string key;
  for (const Field& field : Fields(bson)) {
    if (field.name == "_id") document::AppendKey(field.value, &key);
    if (!field.name.starts_with("$set") || field.value.type() != Type::kDocument) continue;
    if (const auto id = FindDirect(field.value.AsDocument(), "_id")) document::AppendKey(*id, &key);
  }
  return key.size() > document::kMaxIndexedBytes;
}

bool InsertsLongId(const v1::BulkOperation& statement) {
  if (const auto& update = statement.update(); update.upsert())
    return HasLongId(update.filter()) || HasLongId(update.update());
  if (const auto& replace = statement.replace(); replace.upsert())
    return HasLongId(replace.filter()) || HasLongId(replace.replacement());
  return HasLongId(statement.insert());
}

// Another index has this key or name, a resharding runs, or the collection is gone.
bool CannotHaveIdIndex(const absl::Status& status) {
  return absl::IsAlreadyExists(status) || absl::IsFailedPrecondition(status) || absl::IsNotFound(status);
}

bool NeedsIdIndex(const proxy::OpenCollection& collection) {
  return !collection.collation.is_simple() || collection.pattern.hashed() ||
         collection.pattern.paths().front() != "_id";
}

Task CreateOrDropIdIndex(Command& command, bool waits) {
  std::shared_ptr<const proxy::OpenCollection> collection;
  TERRANE_CO_RETURN_IF_ERROR(co_await Open(command, IfMissing::kFail, &collection));
  if (collection->looks_unsharded()) co_return absl::OkStatus();
  const bool is_needed = NeedsIdIndex(*collection);
  IdIndexState state;
  TERRANE_CO_RETURN_IF_ERROR(co_await FetchIdIndex(command, &state));
  if (is_needed && !state) {
    v1::CreateIndexRequest request;
    v1::CreateIndexResponse response;
    request.set_collection(command.collection);
    *request.mutable_index() = IdIndex();
    TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &response));
    TERRANE_CO_RETURN_IF_ERROR(co_await FetchIdIndex(command, &state));
  }
  while (is_needed && waits && state == v1::Index::BUILDING) {
    TERRANE_CO_RETURN_IF_ERROR(co_await command.PauseBeforeAskingAgain());
    TERRANE_CO_RETURN_IF_ERROR(co_await FetchIdIndex(command, &state));
  }
  if (!state || (is_needed && state != v1::Index::FAILED)) co_return absl::OkStatus();
  co_return co_await DropIdIndex(command);
}

}  // namespace

Task FitIdIndex(Command& command, bool waits) {
  const absl::Status status = co_await CreateOrDropIdIndex(command, waits);
  co_return CannotHaveIdIndex(status) ? absl::OkStatus() : status;
}

Task DropIdIndex(Command& command) {
  v1::DropIndexRequest request;
  v1::DropIndexResponse response;
  request.set_collection(command.collection);
  request.set_name(IdIndex().name());
  const absl::Status status = co_await CallAdmin(command, request, &response);
  co_return absl::IsNotFound(status) || absl::IsFailedPrecondition(status) ? absl::OkStatus() : status;
}

bool MustDropIdIndex(const Command& command, const v1::BulkOperation& statement) {
  return InsertsLongId(statement) && command.shared.proxy.routes->Get()->feature_level() < kVersion02Level;
}

std::optional<v1::BulkOperation> UpsertOfLongId(const v1::FindAndModifyRequest& request) {
  if (!request.upsert() ||
      !(HasLongId(request.filter()) || HasLongId(request.update()) || HasLongId(request.replacement())))
    return std::nullopt;
  v1::BulkOperation statement;
  *statement.mutable_search() = request.search();
  const auto with_filter = [&request](auto* change) {
    change->set_filter(request.filter());
    change->set_upsert(true);
    return change;
  };
  request.update().empty() ? with_filter(statement.mutable_replace())->set_replacement(request.replacement())
                           : with_filter(statement.mutable_update())->set_update(request.update());
  return statement;
}

}  // namespace terrane::mongo
