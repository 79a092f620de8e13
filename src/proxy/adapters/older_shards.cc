#include "proxy/adapters/older_shards.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "cluster/routing/statement_keys.h"
#include "cluster/routing/write_options.h"
#include "net/rpc/part_status.h"
#include "proxy/route/too_old.h"
#include "proxy/write/shard_write.h"

namespace terrane::proxy {
namespace {

using OlderAnswer = absl::StatusOr<bool>;

template <typename Request, typename Response>
Task<OlderAnswer> CallOlder(ShardWrite* write, ShardMethod<Request, Response> method, Request* request,
                            Response* response, std::string_view what) {
  const auto call = std::make_shared<ShardCall<Request, Response>>(
      write->calls, write->scope, routing::FirstKeyOf(write->request.statements(0)), /*write=*/true, method);
  call->request.Swap(request);
  call->request.mutable_route()->set_skips_validator(write->request.route().skips_validator());
  call->fits = [write](const routing::ChunkRoute& route) { return FitsFirstRoute(write->request, route); };
  const OlderAnswer was_sent = co_await call->Await();
  write->maybe_applied = call->maybe_applied();
  call->response.Swap(response);
  co_return was_sent.ok() ? was_sent : NameTooOldShard(was_sent.status(), what);
}

template <typename Counted>
void TakeOlderCounts(const Counted& older, v1::WriteResult* result) {
  v1::RetryRecord& counts = *result->mutable_counts();
  counts.set_matched(older.matched());
  counts.set_modified(older.modified());
  counts.set_deleted(older.deleted());
  if constexpr (requires { older.upserted_id(); }) counts.set_upserted_id(older.upserted_id());
  if constexpr (requires { older.answer(); }) {
    if (older.has_answer()) *counts.mutable_answer() = older.answer();
  }
}

Task<OlderAnswer> SendOlderInserts(ShardWrite* write) {
  const v1::ShardWriteRequest& request = write->request;
  v1::ShardInsertRequest older;
  older.set_durable(request.durable());
  older.set_made_by_update(request.statements(0).made_by_update());
  if (!request.session().empty()) {
    older.mutable_retry()->set_session(request.session());
    older.mutable_retry()->set_statement(request.statements(0).number());
  }
  for (const v1::WriteStatement& statement : request.statements()) {
    v1::Change& change = *older.add_documents();
    change.set_shard_key(statement.shard_key());
    change.set_id(statement.id());
    change.set_document(statement.update());
    if (older.has_retry()) older.add_statements(statement.number());
  }
  v1::ShardInsertResponse answer;
  const ShardMethod<v1::ShardInsertRequest, v1::ShardInsertResponse> method = kInsert;
  OlderAnswer was_sent = co_await CallOlder(write, method, &older, &answer, "inserts");
  if (!was_sent.value_or(false)) co_return was_sent;
  if (answer.outcomes_size() != request.statements_size())
    co_return Internal("the shard has returned a wrong number of outcomes");
  for (int i = 0; i < answer.outcomes_size(); ++i) {
    write->response.mutable_results(i)->set_done(true);
    rpc::SetStatusOfPart(rpc::StatusOfPart(answer.outcomes(i)), write->response.mutable_results(i));
  }
  co_return true;
}

Task<OlderAnswer> SendOlderBulk(ShardWrite* write) {
  using Operation = v1::ShardBulkRequest::Operation;
  const v1::ShardWriteRequest& request = write->request;
  v1::ShardBulkRequest older;
  older.set_ordered(request.ordered());
  older.set_session(request.session());
  older.set_durable(request.durable());
  for (const v1::WriteStatement& statement : request.statements()) {
    Operation& operation = *older.add_operations();
    Operation::Kind kind = Operation::INSERT;
    Operation::Kind_Parse(v1::WriteStatement::Kind_Name(statement.kind()), &kind);
    operation.set_kind(kind);
    operation.mutable_key()->set_shard_key(statement.shard_key());
    operation.mutable_key()->set_id(statement.id());
    operation.set_filter(routing::FilterWithOptions(statement));
    operation.set_update(routing::UpdateWithOptions(statement));
    operation.set_upsert(statement.upsert());
    operation.set_statement(statement.number());
    operation.set_now_ms(statement.now_ms());
  }
  v1::ShardBulkResponse answer;
  const ShardMethod<v1::ShardBulkRequest, v1::ShardBulkResponse> method = kBulk;
  OlderAnswer was_sent = co_await CallOlder(write, method, &older, &answer, "bulk writes");
  if (!was_sent.value_or(false)) co_return was_sent;
  if (answer.outcomes().empty() || answer.outcomes_size() > request.statements_size())
    co_return Internal("the shard has returned a wrong number of outcomes");
  for (int i = 0; i < answer.outcomes_size(); ++i) {
    v1::WriteResult* const result = write->response.mutable_results(i);
    result->set_done(true);
    rpc::SetStatusOfPart(rpc::StatusOfPart(answer.outcomes(i)), result);
    TakeOlderCounts(answer.outcomes(i), result);
  }
  co_return true;
}

template <typename Request>
void FillOlderChange(const v1::ShardWriteRequest& request, Request* older) {
  const v1::WriteStatement& statement = request.statements(0);
  older->set_kind(static_cast<v1::ShardModifyRequest::Kind>(statement.kind()));
  older->set_filter(routing::FilterWithOptions(statement));
  older->set_update(routing::UpdateWithOptions(statement));
  older->mutable_retry()->set_session(request.session());
  older->mutable_retry()->set_statement(statement.number());
  older->set_durable(request.durable());
  older->set_now_ms(statement.now_ms());
  if (statement.has_search()) *older->mutable_search() = statement.search();
  if constexpr (requires { older->returned(); }) {
    if (statement.has_returned()) *older->mutable_returned() = statement.returned();
    older->set_upsert(statement.upsert());
    older->set_sort(statement.sort());
    if (statement.has_progress()) *older->mutable_progress() = statement.progress();
    if (routing::NamesShardKey(statement)) {
      older->mutable_key()->set_shard_key(statement.shard_key());
      older->mutable_key()->set_id(statement.id());
    }
  }
  if constexpr (requires { older->sort_key(); }) older->set_sort_key(statement.sort_key());
  if constexpr (requires { older->resume(); }) {
    if (routing::NamesShardKey(statement)) return;
    *older->mutable_range() = statement.range();
    older->set_resume(statement.progress().resume());
  }
}

template <typename Response>
void TakeOlderResult(const v1::WriteStatement& statement, const Response& older, v1::WriteResult* result) {
  TakeOlderCounts(older, result);
  result->set_done(true);
  if constexpr (requires { older.progress(); }) {
    result->set_done(!older.has_progress());
    if (older.has_progress()) *result->mutable_progress() = older.progress();
  }
  if constexpr (requires { older.resume(); }) {
    if (statement.scope() == v1::WriteStatement::ALL) {
      v1::RangeProgress& progress = *result->add_ranges();
      progress.set_done(older.done());
      progress.set_resume(older.resume());
    } else if (statement.scope() == v1::WriteStatement::FIRST_OF_RANGE && older.matched() + older.deleted() == 0) {
      // A match that has vanished may have an earlier key now, so the search begins again.
      result->set_done(older.done() && !older.vanished());
      if (!older.vanished()) result->mutable_progress()->set_resume(older.resume());
    }
  }
}

template <typename Request, typename Response>
Task<OlderAnswer> SendOlderChange(ShardWrite* write, ShardMethod<Request, Response> method, std::string_view what) {
  const v1::WriteStatement& statement = write->request.statements(0);
  Request older;
  if constexpr (requires { older.change(); }) {
    FillOlderChange(write->request, older.mutable_change());
  } else {
    FillOlderChange(write->request, &older);
  }
  if constexpr (requires { older.limit(); }) {
    older.set_only_one(statement.scope() != v1::WriteStatement::ALL);
    older.set_limit(older.only_one() ? 1 : 0);
  }
  Response answer;
  OlderAnswer was_sent = co_await CallOlder(write, method, &older, &answer, what);
  v1::WriteResult* const result = write->response.mutable_results(0);
  // It is the statement's answer, after which the proxy runs it as a transaction.
  if (rpc::ReasonOf(was_sent.status()) == v1::ErrorDetail::SHARD_KEY_CHANGED &&
      statement.scope() != v1::WriteStatement::ALL) {
    result->set_done(true);
    rpc::SetStatusOfPart(was_sent.status(), result);
    co_return true;
  }
  if (was_sent.value_or(false)) TakeOlderResult(statement, answer, result);
  co_return was_sent;
}

}  // namespace

Task<OlderAnswer> SendToOlderShard(ShardWrite* write) {
  const v1::ShardWriteRequest& request = write->request;
  const v1::WriteStatement& first = request.statements(0);
  write->response.Clear();
  for (int i = 0; i < request.statements_size(); ++i) write->response.add_results();
  const auto inserts = [](const v1::WriteStatement& one) { return one.kind() == v1::WriteStatement::INSERT; };
  const bool is_one = request.statements_size() == 1;
  if (!request.keeps_misses() && (is_one || !request.ordered()) && std::ranges::all_of(request.statements(), inserts))
    return SendOlderInserts(write);
  if (JoinsOthersOnOlderShard(first) && (request.keeps_misses() || !is_one)) return SendOlderBulk(write);
  if (first.scope() == v1::WriteStatement::FIRST_OF_RANGE && (first.upsert() || !first.sort().empty())) {
    return SendOlderChange<v1::ShardModifyUnshardedRequest, v1::ShardModifyResponse>(
        write, kModifyUnsharded, "this change of an unsharded collection");
  }
  if (first.has_returned()) {
    return SendOlderChange<v1::ShardFindAndModifyRequest, v1::ShardFindAndModifyResponse>(write, kFindAndModify,
                                                                                          "find-and-modify");
  }
  if (routing::NamesShardKey(first))
    return SendOlderChange<v1::ShardModifyRequest, v1::ShardModifyResponse>(write, kModify, "updates");
  return SendOlderChange<v1::ShardModifyManyRequest, v1::ShardModifyManyResponse>(write, kModifyMany, "updates");
}

}  // namespace terrane::proxy
