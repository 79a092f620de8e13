#include "proxy/transaction/transaction_handlers.h"

#include "net/rpc/part_status.h"
#include "net/rpc/scram.h"
#include "proxy/document_handlers.h"
#include "proxy/read/collected_stream.h"
#include "proxy/statement.h"
#include "terrane/v1/transactions.stubs.h"

namespace terrane::proxy {
namespace {

// Takes all pages of a find or a pipeline for one answer.
template <typename Request>
Task<> ReadAllPages(DocumentHandlers documents, const frames::Call& call, const Request& request,
                    v1::FindResponse* response) {
  CollectedStream pages(size_t{16} << 20);
  const absl::Status status = co_await Callback([&](auto then) {
    if constexpr (std::is_same_v<Request, v1::FindRequest>) {
      documents.Find(call, &request, &pages, then);
    } else {
      documents.Aggregate(call, &request, &pages, then);
    }
  });
  if (pages.is_full())
    co_return absl::ResourceExhaustedError(
        "the results of a statement have more than 16 MiB; read them in parts, with a limit");
  TERRANE_CO_RETURN_IF_ERROR(status);
  for (const std::string_view document : pages.all.documents) response->add_documents(document.data(), document.size());
  response->set_resume_token(std::move(pages.all.resume_token));
  co_return absl::OkStatus();
}

// A bulk answers after about a second and says where to continue. A statement must run all operations, or a commit would
// store only a part.
void RunWholeBulk(const StatementEnvironment* environment, const frames::Call& call, const v1::BulkWriteRequest& whole,
                  v1::BulkWriteResponse* results, frames::Done done) {
  const int first = results->results_size();
  const auto step =
      std::make_shared<std::pair<v1::BulkWriteRequest, v1::BulkWriteResponse>>(whole, v1::BulkWriteResponse());
  step->first.mutable_operations()->DeleteSubrange(0, first);
  if (whole.has_retry()) step->first.mutable_retry()->set_statement(whole.retry().statement() + first);
  DocumentHandlers(environment)
      .BulkWrite(call, &step->first, &step->second,
                 [=, &call, &whole, done = std::move(done)](const absl::Status& status) {
                   for (v1::BulkResult& result : *step->second.mutable_results()) {
                     result.set_index(first + result.index());
                     *results->add_results() = std::move(result);
                   }
                   if (!status.ok() || step->second.next() == 0) return done(status);
                   RunWholeBulk(environment, call, whole, results, done);
                 });
}

void RunStatement(const StatementEnvironment* environment, const frames::Call& call, const v1::StatementRequest& in,
                  v1::StatementResponse* out, frames::Done done) {
  using Request = v1::StatementRequest;
  const DocumentHandlers documents(environment);
  switch (in.statement_case()) {
    case Request::kInsert:
      return documents.Insert(call, &in.insert(), out->mutable_insert(), std::move(done));
    case Request::kFind:
      WhenEnded(ReadAllPages(documents, call, in.find(), out->mutable_find()), std::move(done));
      return;
    case Request::kAggregate:
      WhenEnded(ReadAllPages(documents, call, in.aggregate(), out->mutable_find()), std::move(done));
      return;
    case Request::kFindOne:
      return documents.FindOne(call, &in.find_one(), out->mutable_find_one(), std::move(done));
    case Request::kUpdate:
      return documents.Update(call, &in.update(), out->mutable_update(), std::move(done));
    case Request::kReplace:
      return documents.Replace(call, &in.replace(), out->mutable_update(), std::move(done));
    case Request::kRemove:
      return documents.Delete(call, &in.remove(), out->mutable_remove(), std::move(done));
    case Request::kCount:
      return documents.Count(call, &in.count(), out->mutable_count(), std::move(done));
    case Request::kDistinct:
      return documents.Distinct(call, &in.distinct(), out->mutable_distinct(), std::move(done));
    case Request::kFindAndModify:
      return documents.FindAndModify(call, &in.find_and_modify(), out->mutable_find_and_modify(), std::move(done));
    case Request::kBulkWrite:
      return RunWholeBulk(environment, call, in.bulk_write(), out->mutable_bulk_write(), std::move(done));
    case Request::STATEMENT_NOT_SET:
      break;
  }
  done(InvalidArgument("the statement is empty or unknown; expected one such as insert, find or update"));
}

absl::Status FirstFailedPart(const v1::StatementResponse& response) {
  if (!response.insert().errors().empty()) return rpc::StatusOfPart(response.insert().errors(0));
  for (const v1::BulkResult& result : response.bulk_write().results()) {
    if (result.code() != 0) return Annotate(rpc::StatusOfPart(result), StrCat("operation ", result.index() + 1));
  }
  return absl::OkStatus();
}

absl::Status CheckTransactionId(const v1::RetryId& id) {
  if (CheckRetryId(id).ok()) return absl::OkStatus();
  return InvalidArgument("transaction needs a session of 16 random bytes, and a statement number that is not negative");
}

class TransactionService final : public v1::Transactions::CallbackService {
 public:
  using Context = grpc::CallbackServerContext;
  explicit TransactionService(const TransactionHandlers* handlers) : handlers_(*handlers) {}

  grpc::ServerUnaryReactor* Run(Context* context, const v1::StatementRequest* in, v1::StatementResponse* out) override {
    return Serve<&TransactionHandlers::Run>(context, in, out);
  }
  grpc::ServerUnaryReactor* Commit(Context* context, const v1::CommitRequest* in, v1::CommitResponse* out) override {
    return Serve<&TransactionHandlers::Commit>(context, in, out);
  }
  grpc::ServerUnaryReactor* Abort(Context* context, const v1::AbortRequest* in, v1::AbortResponse* out) override {
    return Serve<&TransactionHandlers::Abort>(context, in, out);
  }
  grpc::ServerUnaryReactor* Apply(Context* context, const v1::ApplyRequest* in, v1::ApplyResponse* out) override {
    return Serve<&TransactionHandlers::Apply>(context, in, out);
  }

 private:
  template <auto kHandler, typename Request, typename Response>
  grpc::ServerUnaryReactor* Serve(Context* context, const Request* in, Response* out) {
    return rpc::RunUnary(context, nullptr, [=, this](const rpc::Call& call, rpc::Done done) {
      (handlers_.*kHandler)(call, in, out, std::move(done));
    });
  }

  const TransactionHandlers& handlers_;
};

}  // namespace

void TransactionHandlers::Run(const frames::Call& call, const v1::StatementRequest* request,
                              v1::StatementResponse* response, frames::Done done) const {
  if (absl::Status bad = CheckTransactionId(request->transaction()); !bad.ok()) return done(bad);
  const v1::RetryId& id = request->transaction();
  // The session itself would let the reader of a stream take part in it.
  const auto author = [&id] {
    return AuthorOf(rpc::Sha256(id.session()).substr(0, id.session().size()), "", id.statement());
  };
  const auto found = request->index() == 0
                         ? transactions_->Begin(id, request->locks() ? v1::LOCKS_FULLY : v1::LOCKS_NOTHING, author())
                         : transactions_->Find(id);
  if (!found.ok()) return done(found.status());
  Transaction* const transaction = found->get();
  call.Attach(transaction->ForCall());  // keeps it alive
  transaction->BeginStatement(request->index(), [=, this, &call, done = std::move(done)](absl::Status open) mutable {
    if (!open.ok()) return done(std::move(open));
    frames::Done end = [=, this, &call, done = std::move(done)](absl::Status status) {
      if (call.cancelled()) status.Update(absl::CancelledError("the client went away during a statement"));
      status = transaction->EndStatement(std::move(status));
      response->set_recovery_token(transaction->RecoveryToken());
      transactions_->Trim();
      done(std::move(status));
    };
    RunStatement(environment_, call, *request, response, [=, end = std::move(end)](absl::Status status) mutable {
      status.Update(FirstFailedPart(*response));
      status.ok() ? transaction->SettleTime(std::move(end)) : end(std::move(status));
    });
  });
}

void TransactionHandlers::Commit(const frames::Call& call, const v1::CommitRequest* request, v1::CommitResponse*,
                                 frames::Done done) const {
  if (absl::Status bad = CheckTransactionId(request->transaction()); !bad.ok()) return done(bad);
  if (request->recovery_token().empty() && environment_->calls->table->Get()->feature_level() < kVersion03Level) {
    // It would work here. But repeated at another proxy, it would be taken for a transaction that has written nothing.
    const auto known = transactions_->Find(request->transaction());
    if (known.ok() && !(*known)->RecoveryToken().empty())
      return done(InvalidArgument(
          "recovery_token is empty; until `terrane upgrade finish`, expected that of the last statement"));
  }
  transactions_->Commit(call, request->transaction(), request->recovery_token(), std::move(done));
}

void TransactionHandlers::Abort(const frames::Call& call, const v1::AbortRequest* request, v1::AbortResponse*,
                                frames::Done done) const {
  if (absl::Status bad = CheckTransactionId(request->transaction()); !bad.ok()) return done(bad);
  transactions_->Abort(call, request->transaction(), std::move(done));
}

void TransactionHandlers::AddTo(frames::Methods* methods) const {
  methods->Add<v1::StatementRequest, v1::StatementResponse>(std::bind_front(&TransactionHandlers::Run, this));
  methods->Add<v1::CommitRequest, v1::CommitResponse>(std::bind_front(&TransactionHandlers::Commit, this));
  methods->Add<v1::AbortRequest, v1::AbortResponse>(std::bind_front(&TransactionHandlers::Abort, this));
  methods->Add<v1::ApplyRequest, v1::ApplyResponse>(std::bind_front(&TransactionHandlers::Apply, this));
}

std::unique_ptr<grpc::Service> TransactionHandlers::MakeService() const {
  return std::make_unique<TransactionService>(this);
}

}  // namespace terrane::proxy
