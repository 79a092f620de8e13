#include "proxy/pipeline/pipeline_writer.h"

#include "net/rpc/part_status.h"
#include "proxy/adapters/api_writes.h"
#include "proxy/transaction/step_owner.h"
#include "proxy/write/new_document.h"

namespace terrane::proxy {

Task<> PipelineWriter::Find(const std::string& name) {
  name_ = name;
  const auto found = co_await Callback<absl::StatusOr<std::shared_ptr<const OpenCollection>>>(
      [&](auto then) { context_.environment().catalog->Open(name, context_.deadline(), then); });
  collection_ = found.value_or(nullptr);
  co_return IsNoSuchCollection(found.status()) ? absl::OkStatus() : found.status();
}

Task<> PipelineWriter::MakeWay() {
  const auto map = context_.environment().calls->table->Get();
  const routing::CollectionRoutes* const routes = map->FindCollection(target_);
  if (!IsOfOpenTransaction(routes)) co_return absl::OkStatus();
  v1::CatalogStepRequest::Contest contest;
  contest.set_collection_id(routes->id.value());
  contest.set_wish(v1::CatalogStepRequest::Contest::USE);
  co_return co_await Callback([&](auto then) { Contest(context_.environment(), contest, context_.deadline(), then); });
}

Task<> PipelineWriter::Create(const std::string& name, v1::CreateUnshardedRequest request) {
  request.set_name(name);
  const absl::Status created = co_await Administer<v1::CreateCollectionResponse>(request);
  if (!created.ok() && !absl::IsAlreadyExists(created)) co_return created;
  TERRANE_CO_RETURN_IF_ERROR(co_await Find(name));
  co_return collection_ == nullptr ? Aborted("collection ", name, " was dropped at once") : absl::OkStatus();
}

Task<absl::StatusOr<std::vector<v1::Index>>> PipelineWriter::IndexesOf(const std::string& name) {
  v1::ListIndexesRequest request;
  request.set_collection(name);
  v1::ListIndexesResponse list;
  TERRANE_CO_RETURN_IF_ERROR(co_await Administer(request, &list));
  std::vector<v1::Index> indexes;
  for (const v1::IndexInfo& info : list.indexes()) indexes.push_back(info.index());
  co_return indexes;
}

// Each call takes new RetryIds of the proxy. So a request that it sends to a shard again has no second effect.
Task<absl::StatusOr<std::vector<v1::BulkResult>>> PipelineWriter::RunOperations(v1::BulkWriteRequest& bulk) {
  bulk.set_collection(name_);
  bulk.set_unordered(true);
  for (std::vector<v1::BulkResult> results;;) {
    StatementContext statement = context_.statement;
    statement.SetCollection(collection_);
    statement.deadline = context_.deadline();
    statement.began = statement.clock().Now();
    v1::BulkWriteResponse response;
    TERRANE_CO_RETURN_IF_ERROR(co_await RunRequest(statement, bulk, &response));
    TERRANE_CO_RETURN_IF_ERROR(co_await context_.show_life());
    std::ignore = co_await OnExecutor(context_.environment().executor);  // a refusal ends only a flow that is left
    for (int i = 0; i < response.results_size(); ++i) {
      v1::BulkResult& result = results.emplace_back(std::move(*response.mutable_results(i)));
      if (result.code() != 0 && !bulk.operations(i).insert().empty())
        rpc::SetStatusOfPart(NameDuplicateId(rpc::StatusOfPart(result), bulk.operations(i).insert()), &result);
    }
    if (response.next() == 0) co_return results;
    bulk.mutable_operations()->DeleteSubrange(0, response.next());
  }
}

}  // namespace terrane::proxy
