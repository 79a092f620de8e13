// Turns the writes of proxies below feature level 20 into ShardWriteRequests.
#include <algorithm>
#include <utility>

#include "cluster/routing/write_options.h"
#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "net/rpc/part_status.h"
#include "shard/write/write_path.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

using OlderStatement = v1::WriteStatement;

Task<> AwaitWrite(WritePath* path, const CallState& call, const v1::ShardWriteRequest& request,
                  v1::ShardWriteResponse* response) {
  co_return co_await Callback([&](auto then) { path->Write(call, &request, response, then); });
}

template <typename Request>
v1::ShardWriteRequest RequestOfOne(const v1::Route& route, const Request& older) {
  v1::ShardWriteRequest request;
  *request.mutable_route() = route;
  request.set_session(older.retry().session());
  request.set_durable(older.durable());
  OlderStatement& statement = *request.add_statements();
  statement.set_kind(static_cast<OlderStatement::Kind>(older.kind()));
  statement.set_number(older.retry().statement());
  statement.set_filter(older.filter());
  statement.set_update(older.update());
  statement.set_now_ms(older.now_ms());
  *statement.mutable_search() = older.search();
  routing::MoveOptionsToFields(&statement);
  return request;
}

template <typename Request>
void SelectByKey(const Request& older, OlderStatement* statement) {
  statement->set_scope(older.key().id().empty() ? OlderStatement::FIRST_OF_KEY : OlderStatement::NAMED);
  statement->set_shard_key(older.key().shard_key());
  statement->set_id(older.key().id());
  statement->set_upsert(older.upsert());
  statement->set_sort(older.sort());
  if (older.has_returned()) *statement->mutable_returned() = older.returned();
  if (older.has_progress()) *statement->mutable_progress() = older.progress();
}

template <typename Request>
void SelectInRange(const Request& older, OlderStatement::Scope scope, OlderStatement* statement) {
  statement->set_scope(scope);
  *statement->mutable_range() = older.has_range() ? older.range() : older.route().range();
  statement->mutable_progress()->set_resume(older.resume());
}

absl::Status ErrorOfUndone(const v1::WriteResult& result) {
  return result.code() != 0 ? rpc::StatusOfPart(result) : Unavailable("the matching documents change too fast");
}

// Runs a request of one statement, whose error becomes that of the call.
template <typename Response>
Task<> RunOne(WritePath* path, CallState call, v1::ShardWriteRequest request, Response* older) {
  v1::ShardWriteResponse response;
  TERRANE_CO_RETURN_IF_ERROR(co_await AwaitWrite(path, call, request, &response));
  v1::WriteResult& result = *response.mutable_results(0);
  if (!result.done() && !result.has_progress()) co_return ErrorOfUndone(result);
  TERRANE_CO_RETURN_IF_ERROR(rpc::StatusOfPart(result));
  const v1::RetryRecord& counts = result.counts();
  older->set_matched(counts.matched());
  older->set_modified(counts.modified());
  older->set_deleted(counts.deleted());
  if (response.has_work()) *older->mutable_work() = response.work();
  bool is_walk = false;
  if constexpr (requires { older->resume(); }) {
    is_walk = request.statements(0).has_range();
    if (is_walk) {
      older->set_done(result.ranges().empty() ? result.done() : result.ranges(0).done());
      older->set_resume(result.ranges().empty() ? result.progress().resume() : result.ranges(0).resume());
      older->set_vanished(result.vanished());
    }
  }
  if constexpr (requires { older->repeated(); }) older->set_repeated(result.repeated());
  if constexpr (requires { older->progress(); }) {
    older->set_upserted_id(counts.upserted_id());
    if (counts.has_answer()) *older->mutable_answer() = counts.answer();
    if (result.has_progress() && !is_walk) *older->mutable_progress() = result.progress();
  }
  co_return absl::OkStatus();
}

// Such a proxy needs an outcome for each document.
Task<> RunInserts(WritePath* path, Executor* workers, CallState call, const v1::ShardInsertRequest& older,
                  v1::ShardInsertResponse* answer) {
  if (older.has_retry() && older.statements_size() != older.documents_size())
    co_return InvalidArgument("each document needs the number of its statement");
  std::vector<int> left;
  for (int i = 0; i < older.documents_size(); ++i) {
    left.push_back(i);
    answer->add_outcomes();
  }
  for (bool is_first = true; is_first || !left.empty(); is_first = false) {
    v1::ShardWriteRequest request;
    *request.mutable_route() = older.route();
    request.set_session(older.retry().session());
    request.set_durable(older.durable());
    for (const int i : left) {
      OlderStatement& statement = *request.add_statements();
      statement.set_kind(OlderStatement::INSERT);
      statement.set_number(older.has_retry() ? older.statements(i) : 0);
      statement.set_shard_key(older.documents(i).shard_key());
      statement.set_id(older.documents(i).id());
      statement.set_update(older.documents(i).document());
      statement.set_made_by_update(older.made_by_update());
    }
    v1::ShardWriteResponse response;
    const absl::Status status = co_await Callback([&](auto then) {
      const auto write = [&, then] { path->Write(call, &request, &response, then); };
      if (is_first) return write();
      if (!workers->Post(write)) then(Unavailable("the server is overloaded or stopping"));
    });
    // The proxy sends all again, and the retry records tell which are stored.
    if (!status.ok() && (is_first || (older.has_retry() && !absl::IsFailedPrecondition(status)))) co_return status;
    int place = 0;
    for (const int i : std::exchange(left, {})) {
      if (!status.ok()) {
        rpc::SetStatusOfPart(status, answer->mutable_outcomes(i));
      } else if (const v1::WriteResult& result = response.results(place++); result.done()) {
        rpc::SetStatusOfPart(rpc::StatusOfPart(result), answer->mutable_outcomes(i));
        answer->mutable_outcomes(i)->set_repeated(result.repeated());
      } else {
        left.push_back(i);
      }
    }
  }
  co_return absl::OkStatus();
}

Task<> RunOperations(WritePath* path, CallState call, const v1::ShardBulkRequest& older,
                     v1::ShardBulkResponse* answer) {
  if (older.session().empty()) co_return InvalidArgument("the operations need a session");
  v1::ShardWriteRequest request;
  *request.mutable_route() = older.route();
  request.set_session(older.session());
  request.set_ordered(older.ordered());
  request.set_keeps_misses(true);
  request.set_durable(older.durable());
  for (const v1::ShardBulkRequest::Operation& operation : older.operations()) {
    OlderStatement& statement = *request.add_statements();
    OlderStatement::Kind kind = OlderStatement::INSERT;
    if (!OlderStatement::Kind_Parse(v1::ShardBulkRequest::Operation::Kind_Name(operation.kind()), &kind))
      co_return absl::UnimplementedError("this shard is too old for an operation");
    statement.set_kind(kind);
    statement.set_number(operation.statement());
    statement.set_shard_key(operation.key().shard_key());
    statement.set_id(operation.key().id());
    statement.set_filter(operation.filter());
    statement.set_update(operation.update());
    statement.set_upsert(operation.upsert());
    statement.set_now_ms(operation.now_ms());
    routing::MoveOptionsToFields(&statement);
  }
  v1::ShardWriteResponse response;
  TERRANE_CO_RETURN_IF_ERROR(co_await AwaitWrite(path, call, request, &response));
  if (!response.results(0).done()) co_return ErrorOfUndone(response.results(0));
  for (int i = 0; i < response.results_size() && response.results(i).done(); ++i) {
    const v1::WriteResult& result = response.results(i);
    v1::ShardBulkResponse::Outcome& outcome = *answer->add_outcomes();
    rpc::SetStatusOfPart(rpc::StatusOfPart(result), &outcome);
    outcome.set_matched(result.counts().matched());
    outcome.set_modified(result.counts().modified());
    outcome.set_deleted(result.counts().deleted());
    outcome.set_inserted(result.has_counts() || result.code() != 0 ? result.counts().inserted() : 1);
    outcome.set_upserted_id(result.counts().upserted_id());
  }
  co_return absl::OkStatus();
}

}  // namespace

void WritePath::Insert(CallState call, const v1::ShardInsertRequest* request, v1::ShardInsertResponse* response,
                       DoneCallback done) {
  WhenEnded(RunInserts(this, core_->executor, std::move(call), *request, response), std::move(done));
}

void WritePath::Bulk(CallState call, const v1::ShardBulkRequest* request, v1::ShardBulkResponse* response,
                     DoneCallback done) {
  WhenEnded(RunOperations(this, std::move(call), *request, response), std::move(done));
}

void WritePath::Modify(CallState call, const v1::ShardModifyRequest* request, v1::ShardModifyResponse* response,
                       DoneCallback done) {
  v1::ShardWriteRequest write = RequestOfOne(request->route(), *request);
  SelectByKey(*request, write.mutable_statements(0));
  WhenEnded(RunOne(this, std::move(call), std::move(write), response), std::move(done));
}

void WritePath::ModifyUnsharded(CallState call, const v1::ShardModifyUnshardedRequest* request,
                                v1::ShardModifyResponse* response, DoneCallback done) {
  absl::Status status = core_->proposer->ServingTerm().status();
  if (status.ok()) status = core_->proposer->CheckKnows(kAnswersLevel, "find-and-modify and bulk writes");
  if (!status.ok()) return done(std::move(status));
  const v1::KeyRange& range = request->route().range();
  if (!range.min().empty() || !range.unbounded() || request->change().has_key())
    return done(InvalidArgument("a change of an unsharded collection names no key, and its route covers all keys"));
  v1::ShardWriteRequest write = RequestOfOne(request->route(), request->change());
  OlderStatement& statement = *write.mutable_statements(0);
  SelectByKey(request->change(), &statement);
  statement.set_scope(OlderStatement::FIRST_OF_RANGE);
  *statement.mutable_range() = range;
  WhenEnded(RunOne(this, std::move(call), std::move(write), response), std::move(done));
}

void WritePath::ModifyMany(CallState call, const v1::ShardModifyManyRequest* request,
                           v1::ShardModifyManyResponse* response, DoneCallback done) {
  if (request->limit() != 0 && request->limit() != 1) return done(InvalidArgument("limit must be 0 or 1"));
  v1::ShardWriteRequest write = RequestOfOne(request->route(), *request);
  SelectInRange(*request, request->limit() == 0 ? OlderStatement::ALL : OlderStatement::FIRST_OF_RANGE,
                write.mutable_statements(0));
  if (request->limit() == 0) write.set_durable(v1::MAJORITY);
  WhenEnded(RunOne(this, std::move(call), std::move(write), response), std::move(done));
}

void WritePath::FindAndModify(CallState call, const v1::ShardFindAndModifyRequest* request,
                              v1::ShardFindAndModifyResponse* response, DoneCallback done) {
  if (!request->has_key() && !request->sort().empty())
    return done(InvalidArgument("a search in a sort order needs the shard key"));
  v1::ShardWriteRequest write = RequestOfOne(request->route(), *request);
  OlderStatement& statement = *write.mutable_statements(0);
  if (request->has_key()) {
    SelectByKey(*request, &statement);
  } else {
    SelectInRange(*request, OlderStatement::FIRST_OF_RANGE, &statement);
  }
  statement.set_sort_key(request->sort_key());
  *statement.mutable_returned() = request->returned();
  WhenEnded(RunOne(this, std::move(call), std::move(write), response), std::move(done));
}

}  // namespace terrane::shard
