#include "mongo/command.h"

#include <algorithm>
#include <utility>

#include "mongo/concerns.h"

namespace terrane::mongo {

Command::Command(Shared* shared, Peer* peer, Request request)
    : shared(*shared),
      peer(*peer),
      request(std::move(request)),
      name(FirstField(this->request.command).name),
      value(FirstField(this->request.command).value),
      arguments(name, this->request.command) {}

absl::StatusOr<std::string_view> SessionOf(std::string_view lsid) {
  const std::optional<ValueView> id = FindDirect(lsid, "id");
  if (id && id->type() == Type::kBinary && id->AsBinary().size() == 16) return id->AsBinary();
  return Error(Code::kBadValue, "field 'lsid.id' must be a UUID");
}

void Command::ReadSession() {
  if (const std::string_view lsid = arguments.Document("lsid"); !lsid.empty()) {
    const absl::StatusOr<std::string_view> id = SessionOf(lsid);
    arguments.Fail(id.status());
    session = id.value_or("");
  }
  constexpr int64_t kGreatestNumber = INT64_MAX >> (kIndexBits + 1);
  transaction_number = arguments.Count("txnNumber");
  if (transaction_number && (session.empty() || *transaction_number > kGreatestNumber)) {
    arguments.Fail(Error(Code::kInvalidOptions, "txnNumber needs an lsid, and is at most ", kGreatestNumber));
  }
}

absl::Status Command::ReadCommonOptions() {
  arguments.Ignore({name, "$db", "$clusterTime", "comment", "apiDeprecationErrors"});
  if (arguments.Any("autocommit") || arguments.Any("startTransaction")) {
    return Error(Code::kOperationNotSupportedInTransaction, "transactions are not supported");
  }
  ReadSession();
  if (const std::optional<int64_t> ms = arguments.Count("maxTimeMS"); ms > 0) {
    max_time = std::chrono::milliseconds(std::min<int64_t>(*ms, INT32_MAX));
    call_.emplace(began + *max_time);
  }
  TERRANE_RETURN_IF_ERROR(
      ReadOptionsOf(arguments.Document("$readPreference"), arguments.Document("readConcern"), &read));
  TERRANE_ASSIGN_OR_RETURN(durable, DurabilityOf(arguments.Document("writeConcern")));
  return arguments.status();
}

absl::Status CheckNamespace(std::string_view name) {
  constexpr size_t kLongestName = 120;
  const size_t dot = name.find('.');
  if (dot != 0 && dot != name.npos && dot + 1 < name.size() && name.size() <= kLongestName) return absl::OkStatus();
  return Error(Code::kInvalidNamespace, "Invalid namespace specified '", name.substr(0, 2 * kLongestName),
               "'; expected database.collection, with at most ", kLongestName, " bytes");
}

void Command::ReadCollection() {
  if (value.type() != Type::kString) {
    return arguments.Fail(Error(Code::kInvalidNamespace, name, " needs the name of a collection, not a value of type ",
                                document::TypeName(value.type())));
  }
  collection = StrCat(request.database, ".", value.AsString());
  arguments.Fail(CheckNamespace(collection));
}

std::vector<std::string_view> Command::Statements(std::string_view field) {
  std::vector<std::string_view> statements = arguments.DocumentList(field);
  for (const Sequence& sequence : request.sequences) {
    if (sequence.name != field || !statements.empty()) {
      arguments.Fail(Error(Code::kUnknownField, "field '", name, ".", sequence.name, "' is unknown, or appears twice"));
    }
    statements = sequence.documents;
  }
  if (statements.empty()) {
    arguments.Fail(
        Error(Code::kInvalidLength, "field '", name, ".", field, "' must have 1 to ", kMaxStatements, " elements"));
  }
  return statements;
}

Task Command::OnWorker(const std::function<absl::Status()>& work) {
  co_return co_await UntilDone([&](const frames::Done& done) {
    if (!shared.workers.Post([&work, done] { done(work()); }))
      done(Unavailable("too many commands are waiting here; try again"));
  });
}

Task Command::PauseBeforeAskingAgain() {
  const MonotonicTime now = Clock::System()->Now();
  if (cancelled()) co_return absl::CancelledError("the proxy is shutting down");
  if (max_time && now >= began + *max_time)
    co_return absl::DeadlineExceededError("the work continues in the background");
  const auto pause = std::clamp<std::chrono::nanoseconds>((now - began) / 10, std::chrono::milliseconds(1),
                                                          std::chrono::milliseconds(200));
  co_return co_await UntilDone(
      [&](const frames::Done& done) { shared.timer.After(pause, [done] { done(absl::OkStatus()); }); });
}

void Command::Cancel() {
  call_->MarkCancelled();
  if (const std::shared_ptr<Results> results = awaited)
    results->Abandon(absl::CancelledError("the proxy is shutting down"));
}

std::string Command::Answer(absl::Status status) {
  // The proxy gives up a little before the deadline if another attempt would not fit.
  constexpr std::chrono::milliseconds kLastAttempt(250);
  if ((absl::IsDeadlineExceeded(status) || absl::IsUnavailable(status)) && max_time &&
      Clock::System()->Now() + kLastAttempt >= began + *max_time) {
    status = Error(Code::kMaxTimeMsExpired, "operation exceeded time limit: ", MessageOf(status));
  }
  if (status.ok()) {
    reply.Append("ok", 1.0);
  } else {
    reply = Object("ok", 0.0);
    AppendError(status, collection, "", &reply);
    const bool retryable_write = arguments.Any("txnNumber") && !arguments.Any("autocommit");
    if (!labels && retryable_write && IsRetryable(CodeOf(status)))
      labels = ArrayBuilder().Add("RetryableWriteError").Finish();
  }
  if (labels) reply.AppendArray("errorLabels", *labels);
  return reply.Finish();
}

}  // namespace terrane::mongo
