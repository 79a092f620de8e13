#include "client/transaction.h"

#include <iterator>

#include "client/conversions.h"

namespace terrane::client {
namespace {

template <typename Request>
Request* Selecting(Request* request, std::string_view collection, std::string_view filter) {
  request->set_collection(std::string(collection));
  request->set_filter(std::string(filter));
  return request;
}

absl::StatusOr<std::vector<std::string>> DocumentsOf(absl::StatusOr<v1::StatementResponse> response) {
  TERRANE_RETURN_IF_ERROR(response.status());
  auto& documents = *response->mutable_find()->mutable_documents();
  return std::vector<std::string>(std::make_move_iterator(documents.begin()), std::make_move_iterator(documents.end()));
}

absl::StatusOr<UpdateResult> UpdateResultOf(const absl::StatusOr<v1::StatementResponse>& response) {
  TERRANE_RETURN_IF_ERROR(response.status());
  return UpdateResult{response->update().matched(), response->update().modified(), response->update().upserted_id()};
}

}  // namespace

absl::StatusOr<InsertResult> Transaction::Insert(std::string_view collection,
                                                 const std::vector<std::string>& documents) {
  v1::StatementRequest request;
  request.mutable_insert()->set_collection(std::string(collection));
  for (const std::string& document : documents) request.mutable_insert()->add_documents(document);
  TERRANE_ASSIGN_OR_RETURN(const v1::StatementResponse response, Run(std::move(request)));
  InsertResult result;
  result.inserted = response.insert().inserted();
  result.ids.assign(response.insert().ids().begin(), response.insert().ids().end());
  return result;
}

absl::StatusOr<std::optional<std::string>> Transaction::FindOne(std::string_view collection, std::string_view filter) {
  v1::StatementRequest request;
  Selecting(request.mutable_find_one(), collection, filter);
  TERRANE_ASSIGN_OR_RETURN(v1::StatementResponse response, Run(std::move(request)));
  if (!response.find_one().found()) return std::nullopt;
  return std::move(*response.mutable_find_one()->mutable_document());
}

absl::StatusOr<std::vector<std::string>> Transaction::Find(std::string_view collection, const FindOptions& options) {
  v1::StatementRequest request;
  v1::FindRequest* const find = Selecting(request.mutable_find(), collection, options.filter);
  find->set_projection(options.projection);
  find->set_limit(options.limit);
  find->set_skip(options.skip);
  find->set_ordered(options.ordered);
  find->set_sort(options.sort);
  find->set_hint(options.hint);
  return DocumentsOf(Run(std::move(request)));
}

absl::StatusOr<std::vector<std::string>> Transaction::Aggregate(std::string_view collection,
                                                                std::string_view pipeline) {
  v1::StatementRequest request;
  request.mutable_aggregate()->set_collection(std::string(collection));
  request.mutable_aggregate()->set_pipeline(std::string(pipeline));
  return DocumentsOf(Run(std::move(request)));
}

absl::StatusOr<int64_t> Transaction::Count(std::string_view collection, std::string_view filter) {
  v1::StatementRequest request;
  Selecting(request.mutable_count(), collection, filter);
  TERRANE_ASSIGN_OR_RETURN(const v1::StatementResponse response, Run(std::move(request)));
  return response.count().count();
}

absl::StatusOr<UpdateResult> Transaction::Update(std::string_view collection, std::string_view filter,
                                                 std::string_view update, const Client::UpdateOptions& options) {
  v1::StatementRequest request;
  v1::UpdateRequest* const change = Selecting(request.mutable_update(), collection, filter);
  change->set_update(std::string(update));
  change->set_multi(options.multi);
  change->set_upsert(options.upsert);
  return UpdateResultOf(Run(std::move(request)));
}

absl::StatusOr<UpdateResult> Transaction::Replace(std::string_view collection, std::string_view filter,
                                                  std::string_view replacement, bool upsert) {
  v1::StatementRequest request;
  Selecting(request.mutable_replace(), collection, filter)->set_replacement(std::string(replacement));
  request.mutable_replace()->set_upsert(upsert);
  return UpdateResultOf(Run(std::move(request)));
}

absl::StatusOr<int64_t> Transaction::Delete(std::string_view collection, std::string_view filter, bool multi) {
  v1::StatementRequest request;
  Selecting(request.mutable_remove(), collection, filter)->set_multi(multi);
  TERRANE_ASSIGN_OR_RETURN(const v1::StatementResponse response, Run(std::move(request)));
  return response.remove().deleted();
}

absl::StatusOr<FindAndModifyResult> Transaction::FindAndModify(std::string_view collection, std::string_view filter,
                                                               const DocumentChange& change,
                                                               const FindAndModifyOptions& options) {
  v1::StatementRequest request;
  *request.mutable_find_and_modify() = FindAndModifyRequestOf(collection, filter, change, options);
  TERRANE_ASSIGN_OR_RETURN(v1::StatementResponse response, Run(std::move(request)));
  return FindAndModifyResultOf(std::move(*response.mutable_find_and_modify()));
}

}  // namespace terrane::client
