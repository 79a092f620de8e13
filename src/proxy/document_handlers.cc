#include "proxy/document_handlers.h"

#include <string>
#include <utility>

#include "common/base/status.h"
#include "proxy/adapters/api_writes.h"
#include "proxy/pipeline/distinct_pipeline.h"
#include "proxy/read/collected_stream.h"
#include "proxy/read/query_plan.h"
#include "proxy/read/read_statements.h"
#include "proxy/route/replaced.h"
#include "proxy/write/list_run.h"

namespace terrane::proxy {
namespace {

using frames::Call;
using frames::Done;

// Runs a statement, and runs it again if its name has got another meaning, as after a resharding or a rename.
// Writes do that by themselves.
template <typename Fn>
void RunWhereverItIs(StatementContext statement, std::string_view collection, Done done, Fn fn) {
  Done ended = [statement, collection, done = std::move(done), fn](absl::Status status) {
    if (!IsCollectionReplaced(status)) return done(std::move(status));
    Reopen(statement, collection, [collection, done, fn](absl::StatusOr<StatementContext> successor) {
      successor.ok() ? RunWhereverItIs(*std::move(successor), collection, done, fn) : done(successor.status());
    });
  };
  fn(std::move(statement), std::move(ended));
}

// Runs the pipeline again if a view that it reads has changed.
Task<> RunWithoutCollection(StatementContext statement, const v1::AggregateRequest& request, FindStream* stream) {
  while (true) {
    const absl::Status status = co_await RunAggregate(statement, request, stream);
    if (!IsCollectionReplaced(status)) co_return status;
  }
}

Task<> RunDistinct(StatementContext statement, const v1::DistinctRequest& request, v1::DistinctResponse* response) {
  TERRANE_CO_ASSIGN_OR_RETURN(const std::string filter,
                              ToBson(request.format(), request.filter(), "filter", v1::ErrorDetail::BAD_FILTER));
  v1::AggregateRequest aggregate;
  TERRANE_CO_ASSIGN_OR_RETURN(*aggregate.mutable_pipeline(), DistinctPipeline(request.field(), filter));
  aggregate.set_collection(request.collection());
  *aggregate.mutable_read() = request.read();
  aggregate.mutable_search()->set_distinct(request.field());
  CollectedStream values(size_t{16} << 20);
  const absl::Status status = co_await RunAggregate(statement, aggregate, &values);
  if (values.is_full())
    co_return absl::ResourceExhaustedError(
        "the values of the field have more than 16 MiB; use an aggregation with $group, which streams them");
  TERRANE_CO_RETURN_IF_ERROR(status);
  for (const std::string_view value : values.all.documents)
    *response->add_values() = InFormat(request.format(), std::string(value));
  co_return absl::OkStatus();
}

// Wraps the end of a write with a RetryId. If its collection is missing, an earlier attempt may have run in one that had the
// name. So `run` gets a context without a collection.
template <typename Run>
Done OrAsBefore(const StatementEnvironment* environment, const Call& call, std::string_view collection, Done done,
                Run run) {
  return [=, &call, done = std::move(done)](const absl::Status& status) {
    if (!absl::IsNotFound(status) || call.attachment() != nullptr) return done(status);
    const StatementContext context{environment, nullptr, call.DeadlineOr(environment->default_deadline), &call};
    if (!environment->calls->table->former_names().Has(collection, context.clock().Wall())) return done(status);
    // The first error suggests similar names.
    run(context, [status, done](const absl::Status& again) { done(absl::IsNotFound(again) ? status : again); });
  };
}

}  // namespace

template <typename Fn>
void DocumentHandlers::Open(const Call& call, std::string_view collection, Done done, Fn fn) const {
  StatementContext statement{environment_, nullptr, call.DeadlineOr(environment_->default_deadline), &call};
  const MonotonicTime deadline = statement.deadline;
  environment_->catalog->OpenFor(
      &call, collection, deadline,
      [collection, fn = std::move(fn), statement = std::move(statement), done = std::move(done)](auto opened) mutable {
        if (const auto in = InTransaction::Of(*statement.caller)) {
          if (absl::Status other = in->transaction->NoteOpened(collection, opened); !other.ok()) return done(other);
        }
        if (!opened.ok()) return done(opened.status());
        statement.SetCollection(*std::move(opened));
        RunWhereverItIs(std::move(statement), collection, std::move(done), std::move(fn));
      });
}

template <typename Request, typename Response>
void DocumentHandlers::WriteBy(const Call& call, const Request* request, Response* response, Done done) const {
  const auto run = [=](StatementContext statement, Done done) {
    WhenEnded(RunRequest(std::move(statement), *request, response), std::move(done));
  };
  if (request->has_retry() && environment_->calls->table->Get()->FindCollection(request->collection()) == nullptr)
    done = OrAsBefore(environment_, call, request->collection(), std::move(done), run);
  Open(call, request->collection(), std::move(done), run);
}

void DocumentHandlers::Write(const Call& call, const WriteList* list, WriteAnswer* answer, Done done) const {
  const auto run = [=](StatementContext statement, Done done) {
    WhenEnded(RunWriteList(std::move(statement), *list, answer), std::move(done));
  };
  if (list->retry && environment_->calls->table->Get()->FindCollection(list->collection) == nullptr)
    done = OrAsBefore(environment_, call, list->collection, std::move(done), run);
  Open(call, list->collection, std::move(done), run);
}

template <typename Request, typename Response, typename Run>
void DocumentHandlers::ReadBy(const Call& call, const Request* request, Response* response, Done done, Run run) const {
  Open(call, request->collection(), std::move(done), [=](StatementContext statement, Done done) {
    WhenEnded(run(std::move(statement), *request, response), std::move(done));
  });
}

void DocumentHandlers::Find(const Call& call, const v1::FindRequest* request, FindStream* stream, Done done) const {
  ReadBy(call, request, stream, std::move(done), &RunFind);
}

void DocumentHandlers::Aggregate(const Call& call, const v1::AggregateRequest* request, FindStream* stream,
                                 Done done) const {
  if (request->collection().ends_with(kWithoutCollection)) {
    const StatementContext statement{environment_, nullptr, call.DeadlineOr(environment_->default_deadline), &call};
    WhenEnded(RunWithoutCollection(statement, *request, stream), std::move(done));
    return;
  }
  ReadBy(call, request, stream, std::move(done), [](StatementContext statement, const auto& pipeline, FindStream* to) {
    return RunAggregate(std::move(statement), pipeline, to);
  });
}

void DocumentHandlers::Explain(const Call& call, const v1::ExplainRequest* request, v1::ExplainResponse* response,
                               Done done) const {
  ReadBy(call, request, response, std::move(done), &RunExplain);
}

void DocumentHandlers::Distinct(const Call& call, const v1::DistinctRequest* request, v1::DistinctResponse* response,
                                Done done) const {
  ReadBy(call, request, response, std::move(done), &RunDistinct);
}

void DocumentHandlers::Insert(const Call& call, const v1::InsertRequest* request, v1::InsertResponse* response,
                              Done done) const {
  if (request->allow_missing_key()) call.waivers().shard_key = true;
  if (request->bypass_validator()) call.waivers().validator = true;
  WriteBy(call, request, response, std::move(done));
}

void DocumentHandlers::FindOne(const Call& call, const v1::FindOneRequest* request, v1::FindOneResponse* response,
                               Done done) const {
  ReadBy(call, request, response, std::move(done), &RunFindOne);
}

void DocumentHandlers::Update(const Call& call, const v1::UpdateRequest* request, v1::UpdateResponse* response,
                              Done done) const {
  WriteBy(call, request, response, std::move(done));
}

void DocumentHandlers::Replace(const Call& call, const v1::ReplaceRequest* request, v1::UpdateResponse* response,
                               Done done) const {
  WriteBy(call, request, response, std::move(done));
}

void DocumentHandlers::Delete(const Call& call, const v1::DeleteRequest* request, v1::DeleteResponse* response,
                              Done done) const {
  WriteBy(call, request, response, std::move(done));
}

void DocumentHandlers::UpdateMany(const Call& call, const v1::UpdateManyRequest* request,
                                  v1::UpdateManyResponse* response, Done done) const {
  WriteBy(call, request, response, std::move(done));
}

void DocumentHandlers::DeleteMany(const Call& call, const v1::DeleteManyRequest* request,
                                  v1::DeleteManyResponse* response, Done done) const {
  WriteBy(call, request, response, std::move(done));
}

void DocumentHandlers::FindAndModify(const Call& call, const v1::FindAndModifyRequest* request,
                                     v1::FindAndModifyResponse* response, Done done) const {
  WriteBy(call, request, response, std::move(done));
}

void DocumentHandlers::BulkWrite(const Call& call, const v1::BulkWriteRequest* request, v1::BulkWriteResponse* response,
                                 Done done) const {
  if (request->writer() != 0) call.waivers().shard_key = true;
  if (request->bypass_validator()) call.waivers().validator = true;
  WriteBy(call, request, response, std::move(done));
}

void DocumentHandlers::Count(const Call& call, const v1::CountRequest* request, v1::CountResponse* response,
                             Done done) const {
  ReadBy(call, request, response, std::move(done), &RunCount);
}

void DocumentHandlers::AddTo(frames::Methods* methods) const {
  const auto add = [&]<typename Request, typename Response>(
                       void (DocumentHandlers::*handler)(const Call&, const Request*, Response*, Done) const) {
    methods->Add<Request, Response>(
        [this, handler](const Call& call, const Request* request, Response* response, Done done) {
          (this->*handler)(call, request, response, std::move(done));
        });
  };
  add(&DocumentHandlers::Insert);
  add(&DocumentHandlers::FindOne);
  add(&DocumentHandlers::Update);
  add(&DocumentHandlers::Replace);
  add(&DocumentHandlers::Delete);
  add(&DocumentHandlers::UpdateMany);
  add(&DocumentHandlers::DeleteMany);
  add(&DocumentHandlers::FindAndModify);
  add(&DocumentHandlers::BulkWrite);
  add(&DocumentHandlers::Count);
}

void DocumentHandlers::CountCopies(const Call& call, const v1::CountCopiesRequest* request,
                                   v1::CountCopiesResponse* response, Done done) const {
  using Question = ShardCall<v1::CountCopiesRequest, v1::CountCopiesResponse>;
  const auto question = std::make_shared<Question>(
      environment_->calls, CallScope{CollectionId(), call.DeadlineOr(environment_->default_deadline)}, "",
      /*write=*/false, kCountCopies);
  question->SendTo(request->route().shard());
  question->request = *request;
  question->then = [response, done = std::move(done)](CallEnd, const absl::Status& status, Question& answered) {
    *response = answered.response;
    done(status);
  };
  question->Start();
}

}  // namespace terrane::proxy
