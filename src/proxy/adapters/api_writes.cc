#include "proxy/adapters/api_writes.h"

#include <string>
#include <utility>

#include "net/rpc/part_status.h"
#include "proxy/read/query_plan.h"
#include "proxy/write/list_run.h"

namespace terrane::proxy {
namespace {

template <typename Request>
WriteList ListOf(const Request& request) {
  WriteList list{request.collection(), request.format()};
  if (request.has_retry()) list.retry = request.retry();
  if constexpr (requires { request.durable(); }) list.durable = request.durable();
  if constexpr (requires { request.writer(); }) list.writer = request.writer();
  if constexpr (requires { request.resume_token(); }) list.step = {request.resume_token(), request.first_use()};
  return list;
}

std::string IdInFormat(v1::DocumentFormat format, std::string id) {
  return id.empty() ? id : InFormat(format, std::move(id));
}

template <typename Response>
void SetCounts(v1::DocumentFormat format, v1::RetryRecord* counts, Response* response) {
  if constexpr (requires { response->deleted(); }) response->set_deleted(counts->deleted());
  if constexpr (requires { response->matched(); }) {
    response->set_matched(counts->matched());
    response->set_modified(counts->modified());
    if (!counts->upserted_id().empty()) response->set_upserted_id(IdInFormat(format, counts->upserted_id()));
  }
  if constexpr (requires { response->found(); }) {
    response->set_found(counts->answer().found());
    if (response->found())
      response->set_document(InFormat(format, std::move(*counts->mutable_answer()->mutable_document())));
  }
}

// Adds the filter and the options of the search to the statement. Its error becomes that of the call.
template <typename Request, typename Response>
Task<> RunSingle(StatementContext context, const Request& request, ListedStatement statement, Response* response) {
  statement.filter = request.filter();
  statement.search = &request.search();
  if constexpr (requires { request.upsert(); }) statement.upsert = request.upsert();
  WriteList list = ListOf(request);
  list.statements.push_back(std::move(statement));
  WriteAnswer answer;
  TERRANE_CO_RETURN_IF_ERROR(co_await RunWriteList(std::move(context), list, &answer));
  SetCounts(request.format(), &answer.outcomes[0].counts, response);
  if constexpr (requires { response->resume_token(); }) response->set_resume_token(std::move(answer.resume_token));
  co_return answer.outcomes[0].status;
}

absl::Status CheckChangeOf(const v1::FindAndModifyRequest& request) {
  if (request.change_case() == v1::FindAndModifyRequest::CHANGE_NOT_SET)
    return InvalidArgument("there is no change; set update, replacement or remove");
  if (!request.has_remove()) return absl::OkStatus();
  if (!request.remove()) return InvalidArgument("remove must be true if it is set");
  if (request.return_new()) return InvalidArgument("remove leaves no document that return_new could return");
  return request.upsert() ? InvalidArgument("remove and upsert exclude each other") : absl::OkStatus();
}

}  // namespace

Task<> RunRequest(StatementContext context, const v1::UpdateRequest& request, v1::UpdateResponse* response) {
  return RunSingle(std::move(context), request, {.update = request.update(), .multi = request.multi()}, response);
}

Task<> RunRequest(StatementContext context, const v1::ReplaceRequest& request, v1::UpdateResponse* response) {
  return RunSingle(std::move(context), request, {.kind = v1::WriteStatement::REPLACE, .update = request.replacement()},
                   response);
}

Task<> RunRequest(StatementContext context, const v1::DeleteRequest& request, v1::DeleteResponse* response) {
  return RunSingle(std::move(context), request, {.kind = v1::WriteStatement::DELETE, .multi = request.multi()},
                   response);
}

Task<> RunRequest(StatementContext context, const v1::UpdateManyRequest& request, v1::UpdateManyResponse* response) {
  return RunSingle(std::move(context), request, {.update = request.update(), .multi = true}, response);
}

Task<> RunRequest(StatementContext context, const v1::DeleteManyRequest& request, v1::DeleteManyResponse* response) {
  return RunSingle(std::move(context), request, {.kind = v1::WriteStatement::DELETE, .multi = true}, response);
}

Task<> RunRequest(StatementContext context, const v1::FindAndModifyRequest& request,
                  v1::FindAndModifyResponse* response) {
  ListedStatement statement = StatementOf(request);
  statement.error = CheckChangeOf(request);
  return RunSingle(std::move(context), request, std::move(statement), response);
}

Task<> RunRequest(StatementContext context, const v1::InsertRequest& request, v1::InsertResponse* response) {
  if (request.documents().empty()) co_return InvalidArgument("no documents to insert");
  WriteList list = ListOf(request);
  list.ordered = false;
  list.keeps_records = !request.without_retry_records();
  list.wants_ids = !request.without_ids();
  list.statements.reserve(static_cast<size_t>(request.documents_size()));
  for (const std::string& document : request.documents())
    list.statements.push_back({.kind = v1::WriteStatement::INSERT, .update = document});
  WriteAnswer answer;
  TERRANE_CO_RETURN_IF_ERROR(co_await RunWriteList(std::move(context), list, &answer));
  for (int i = 0; i < request.documents_size(); ++i) {
    WriteOutcome& outcome = answer.outcomes[static_cast<size_t>(i)];
    if (outcome.status.ok()) {
      if (list.wants_ids) response->add_ids(IdInFormat(request.format(), std::move(outcome.inserted_id)));
      continue;
    }
    v1::WriteError& error = *response->add_errors();
    error.set_index(i);
    rpc::SetStatusOfPart(outcome.status, &error);
  }
  response->set_inserted(request.documents_size() - response->errors_size());
  response->set_sent_again(request.without_retry_records() && answer.was_sent_again);
  co_return absl::OkStatus();
}

Task<> RunRequest(StatementContext context, const v1::BulkWriteRequest& request, v1::BulkWriteResponse* response) {
  if (request.operations().empty()) co_return InvalidArgument("there are no operations");
  WriteList list = ListOf(request);
  list.ordered = !request.unordered();
  list.keeps_misses = list.wants_ids = list.is_timed = true;
  list.statements.reserve(static_cast<size_t>(request.operations_size()));
  for (const v1::BulkOperation& operation : request.operations()) list.statements.push_back(StatementOf(operation));
  WriteAnswer answer;
  TERRANE_CO_RETURN_IF_ERROR(co_await RunWriteList(std::move(context), list, &answer));
  for (WriteOutcome& outcome : answer.outcomes) {
    v1::BulkResult& result = *response->add_results();
    result.set_index(response->results_size() - 1);
    rpc::SetStatusOfPart(outcome.status, &result);
    if (!outcome.status.ok()) continue;
    SetCounts(request.format(), &outcome.counts, &result);
    if (!outcome.inserted_id.empty())
      result.set_inserted_id(IdInFormat(request.format(), std::move(outcome.inserted_id)));
  }
  if (answer.is_out_of_time) response->set_next(response->results_size());
  co_return absl::OkStatus();
}

}  // namespace terrane::proxy
