#include "proxy/mongo/command.h"

#include <algorithm>
#include <utility>

#include "cluster/access/needs.h"
#include "common/base/polling.h"
#include "common/base/utf8.h"
#include "common/limits/collection_name.h"
#include "net/rpc/scram.h"
#include "proxy/mongo/catalog/collection_kinds.h"
#include "proxy/mongo/concerns.h"
#include "proxy/mongo/monitoring/counting.h"
#include "proxy/mongo/monitoring/shown_command.h"
#include "proxy/mongo/protocol/cluster_time.h"

namespace terrane::mongo {
namespace {

void ReadQuery(std::string_view bson, access::Operation* operation) {
  for (const Field& field : Fields(bson)) {
    if (field.name == "comment" && field.value.type() == Type::kString) operation->comment = field.value.AsString();
    if (!field.value.IsContainer()) continue;
    const std::string_view part = field.value.AsDocument();
    if (field.name == "filter" || field.name == "query" || field.name == "pipeline" || field.name == "q")
      operation->query.filter = part;
    if (field.name == "u" || field.name == "update") operation->query.update = part;
    if (field.name == "sort") operation->query.sort = part;
    if (field.name == "collation") operation->query.collation = part;
  }
}

// Of updates and deletes, the first statement counts.
void ReadQuery(const Request& request, access::Operation* operation) {
  ReadQuery(request.command, operation);
  const std::string_view name = operation->query.operation;
  if (name != "update" && name != "delete") return;
  if (!request.sequences.empty() && !request.sequences.front().documents.empty())
    return ReadQuery(request.sequences.front().documents.front(), operation);
  const std::optional<ValueView> statements = FindDirect(request.command, name == "update" ? "updates" : "deletes");
  const ValueView first =
      statements && statements->IsContainer() ? FirstField(statements->AsDocument()).value : ValueView();
  if (first.IsContainer()) ReadQuery(first.AsDocument(), operation);
}

}  // namespace

Command::Command(Shared* shared, Peer* peer, Request request)
    : shared(*shared),
      peer(*peer),
      request(std::move(request)),
      name(FirstField(this->request.command).name),
      value(FirstField(this->request.command).value),
      arguments(name, this->request.command) {}

std::string_view Command::user() const {
  const access::Account* const entered = access::AccountOf(*call_);
  return entered == nullptr ? std::string_view() : entered->user.name();
}

absl::StatusOr<std::string> SessionOf(std::string_view lsid, std::string_view user) {
  constexpr size_t kSessionBytes = 16;
  const std::optional<ValueView> id = FindDirect(lsid, "id");
  if (!id || id->type() != Type::kBinary || id->AsBinary().size() != kSessionBytes)
    return Error(Code::kBadValue, "field 'lsid.id' must be a UUID");
  if (user.empty()) return std::string(id->AsBinary());
  return rpc::Sha256(StrCat(id->AsBinary(), user)).substr(0, kSessionBytes);
}

void Command::ReadSession() {
  const std::string_view lsid = arguments.Document("lsid");
  if (!lsid.empty()) {
    absl::StatusOr<std::string> id = SessionOf(lsid, user());
    arguments.Fail(id.status());
    session = std::move(id).value_or("");
  }
  constexpr int64_t kGreatestNumber = INT64_MAX >> (kIndexBits + 1);
  transaction_number = arguments.Count("txnNumber");
  if (transaction_number && (session.empty() || *transaction_number > kGreatestNumber)) {
    arguments.Fail(Error(Code::kInvalidOptions, "txnNumber needs an lsid, and is at most ", kGreatestNumber));
  }
}

absl::Status Command::UseSession() {
  if (session.empty()) return absl::OkStatus();
  // A stranger must not fill the table.
  if (call_->visit() != nullptr || !shared.proxy.guard->users().HasUsers())
    shared.sessions.Use(session, arguments.Document("lsid"), user(), transaction_number || transaction_id, began);
  if (transaction_id) return shared.sessions.Advance(session, {transaction_id->statement() >> kIndexBits}).status();
  if (!transaction_number) return absl::OkStatus();
  call_->waivers().first_open = *transaction_number << kIndexBits;
  const Session::Arrival arrival{*transaction_number, peer.id, shared.proxy.routes->Get()->revision()};
  TERRANE_ASSIGN_OR_RETURN(sent_after, shared.sessions.Advance(session, arrival));
  return absl::OkStatus();
}

v1::WriteAuthor Command::Author() {
  const ValueView id = FindDirect(arguments.Document("lsid"), "id").value_or(ValueView());
  return proxy::AuthorOf(id.AsBinary(), user(), arguments.Count("txnNumber").value_or(0));
}

void Command::ReadTimes() {
  const std::string_view concern = arguments.Document("readConcern");
  if (!arguments.Document("$clusterTime").empty()) tells_time = true;
  if (concern.empty() || Arguments("readConcern", concern).Text("level") != "snapshot") return;
  // Drivers repeat the concern of a snapshot session here. But a cursor has its snapshot already.
  if (name == "getMore" || name == "killCursors") return;
  const std::optional<ValueView> at = FindDirect(concern, "atClusterTime");
  snapshot_time = HybridTimeOf(at);
  if (at && snapshot_time == 0U)
    arguments.Fail(Error(Code::kInvalidOptions, "readConcern.atClusterTime must be a timestamp after 0"));
}

absl::Status Command::ReadTransaction() {
  if (!arguments.Any("autocommit") && !arguments.Any("startTransaction")) return absl::OkStatus();
  starts_transaction = arguments.Any("startTransaction").has_value();
  if (!transaction_number || arguments.Flag("autocommit", true) || !arguments.Flag("startTransaction", true)) {
    return Error(Code::kInvalidOptions,
                 "a command in a transaction needs lsid, txnNumber and autocommit: false; the first one also "
                 "startTransaction: true");
  }
  transaction_id.emplace().set_session(session.data(), session.size());
  transaction_id->set_statement(((*transaction_number + 1) << kIndexBits) - 1);
  transaction_number.reset();
  const std::string_view concern = arguments.Document("readConcern");
  if (!concern.empty() && !starts_transaction)
    return Error(Code::kInvalidOptions, "Only the first command in a transaction may specify a readConcern");
  const std::string_view level = Arguments("readConcern", concern).Text("level");
  if (level == "linearizable" || level == "available" || std::exchange(snapshot_time, std::nullopt) > 0U) {
    return Error(Code::kInvalidOptions,
                 "the readConcern of a transaction must be local, majority or snapshot, without atClusterTime");
  }
  if (work() == Work::kStatementOfTransaction && !arguments.Document("writeConcern").empty()) {
    return Error(Code::kInvalidOptions, "writeConcern is not allowed within a multi-statement transaction");
  }
  return absl::OkStatus();
}

Work Command::work() {
  if (!arguments.Any("txnNumber")) return Work::kOther;
  if (!arguments.Any("autocommit")) return Work::kRetryableWrite;
  return name == "commitTransaction" || name == "abortTransaction" ? Work::kEndOfTransaction
                                                                   : Work::kStatementOfTransaction;
}

void Command::ReadTimeLimit() {
  if (const std::optional<int64_t> ms = arguments.Count("maxTimeMS"); ms > 0) {
    (awaits_changes ? wait_time : max_time) = std::chrono::milliseconds(std::min<int64_t>(*ms, INT32_MAX));
    if (max_time) call_.emplace(began + *max_time);
  }
}

absl::Status Command::Enter(std::string_view known_name, const access::Need& need, bool limited, bool writes) {
  const std::string_view named = value.type() == Type::kString ? value.AsString() : "";
  access::Operation operation{.query = {.operation = known_name,
                                        .database = request.database,
                                        .collection = limited && named.empty() ? need.collection : named},
                              .application = peer.application,
                              .writes = writes,
                              .limited = limited,
                              .repeatable = repeatable,
                              .explains = known_name == "aggregate" && arguments.Flag("explain"),
                              .of_driver = true,
                              .interrupt = interrupt};
  if (limited) {
    ReadQuery(request, &operation);
    query_ = operation.query;
  }
  entered_with_ = need.actions;
  absl::Status status = shared.proxy.guard->Enter(std::move(operation), need, &peer.origin, &*call_);
  if (status.ok()) NoteAccess(need);
  return status;
}

absl::Status Command::CheckBlocks(const std::vector<std::string_view>& statements) const {
  access::QueryBlocks& blocks = shared.proxy.guard->blocks();
  if (statements.size() < 2 || name == "insert" || !query_ || !blocks.any()) return absl::OkStatus();
  for (size_t i = 1; i < statements.size(); ++i) {
    access::Operation operation{
        .query = {.operation = query_->operation, .database = query_->database, .collection = query_->collection}};
    ReadQuery(statements[i], &operation);
    TERRANE_RETURN_IF_ERROR(blocks.Check(operation.query));
  }
  return absl::OkStatus();
}

void Command::NoteAccess(const access::Need& need) const {
  if (is_only_checked) return;
  access::Guard& guard = *shared.proxy.guard;
  if (guard.audits_access()) guard.NoteAccess({user(), peer.origin.address, call_->id()}, name, need, &accessed_);
}

absl::Status Command::Require(const access::Need& need) const {
  TERRANE_RETURN_IF_ERROR(shared.proxy.guard->Require(*call_, peer.origin, need, name));
  NoteAccess(need);
  return absl::OkStatus();
}

absl::Status Command::RequireForContent(const google::protobuf::Message& content) const {
  return access::CheckContent(account(), shared.proxy.guard->users(), content,
                              [this](const access::Need& need) { return Require(need); });
}

absl::Status Command::RequireWrite(std::string_view target, access::Actions actions) const {
  return Require(
      access::Need::On(target, actions | (call_->waivers().validator ? access::action::kBypassValidation : 0)));
}

absl::Status Command::End(absl::Status status) {
  if (!is_only_checked) CountEnd(*this, status);
  if (query_ && call_->visit() != nullptr) shared.profiler.Note(*this, *query_, status);
  return call_->End(std::move(status));
}

absl::Status Command::ReadCommonOptions() {
  call_->waivers().shard_key = true;
  call_->waivers().equal_ids = !FollowsMongoDb();
  call_->waivers().unchanged_locks = FollowsMongoDb();
  arguments.Ignore({name, "$db", "comment", "apiDeprecationErrors"});
  arguments.Refuse({"encryptionInformation"});
  ReadSession();
  ReadTimes();
  if (arguments.status().ok()) TERRANE_RETURN_IF_ERROR(ReadTransaction());
  TERRANE_RETURN_IF_ERROR(
      ReadOptionsOf(arguments.Document("$readPreference"), arguments.Document("readConcern"), &read));
  if (read.after_time() != 0) read.set_after_time(std::min(read.after_time(), shared.proxy.hybrid_clock->Latest()));
  const absl::StatusOr<v1::Durability> asked =
      DurabilityOf(arguments.Document("writeConcern"), transaction_id.has_value());
  if (!asked.ok() && CodeOf(asked.status()) == Code::kUnsatisfiableWriteConcern) {
    // As in MongoDB, the transaction ends all the same.
    Builder error;
    AppendError(asked.status(), "", "", &error);
    reply.Append("writeConcernError", error);
    return arguments.status();
  }
  TERRANE_ASSIGN_OR_RETURN(durable, asked);
  return arguments.status();
}

bool Command::IsCommonField(std::string_view field) const {
  constexpr std::array<std::string_view, 5> kOptions = {"lsid", "comment", "maxTimeMS", "readConcern", "writeConcern"};
  return field == name || field.starts_with('$') || field.starts_with("api") || std::ranges::count(kOptions, field) > 0;
}

void Command::NoteBatch(int64_t cursor, int64_t documents) {
  if (name != "bulkWrite" && (query_ || awaits_changes)) shared.counters.Add(Counter::kReturned, documents);
  if (cursor == 0) return;
  if (kind != Kind::kGetMore)
    shared.cursors.NoteOrigin(cursor, ShownCommand(request, kind, kShortCommandBytes), arguments.IsSet("awaitData"));
  shared.cursors.NoteBatch(cursor, documents);
}

absl::Status CheckNamespace(std::string_view name) {
  const size_t dot = name.find('.');
  if (dot != 0 && dot != name.npos && dot + 1 < name.size() && name.size() <= kMaxCollectionNameBytes && IsUtf8(name))
    return absl::OkStatus();
  return Error(Code::kInvalidNamespace, "Invalid namespace specified '", name.substr(0, 2 * kMaxCollectionNameBytes),
               "'; expected database.collection, with at most ", kMaxCollectionNameBytes, " bytes of UTF-8");
}

void Command::ReadCollection() {
  if (value.type() != Type::kString) {
    return arguments.Fail(Error(Code::kInvalidNamespace, name, " needs the name of a collection, not a value of type ",
                                document::TypeName(value.type())));
  }
  collection = StrCat(request.database, ".", value.AsString());
  arguments.Fail(CheckNamespace(collection));
  arguments.Fail(RefuseBuckets(*this));
}

std::vector<std::string_view> Command::Statements(std::string_view field, std::optional<std::string_view> other) {
  std::vector<std::string_view> statements = arguments.DocumentList(field);
  for (const Sequence& sequence : request.sequences) {
    if (sequence.name == other) continue;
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
  co_return co_await CallbackOnLoop([&](const frames::Done& done) {
    if (!shared.workers.Post([&work, done] { done(work()); }))
      done(Unavailable("too many commands are waiting here; try again"));
  });
}

Task Command::PauseBeforeAskingAgain() {
  const MonotonicTime now = Clock::System()->Now();
  if (cancelled()) co_return absl::CancelledError("the proxy is shutting down");
  if (max_time && now >= began + *max_time)
    co_return absl::DeadlineExceededError("the work continues in the background");
  const std::chrono::nanoseconds pause = PauseBetweenLooks(now - began);
  co_return co_await CallbackOnLoop(
      [&](const frames::Done& done) { shared.timer.After(pause, [done] { done(absl::OkStatus()); }); });
}

void Command::Cancel() {
  call_->MarkCancelled();
  if (awaited == nullptr) return shared.topology.Wake(peer.id);
  if (const std::shared_ptr<Results> results = awaited)
    results->Abandon(absl::CancelledError("the proxy is shutting down"));
}

ArrayBuilder Command::LabelsOf(const absl::Status& error) {
  const Work its_work = work();
  const bool is_overload = CodeOf(error) == Code::kOverloaded;
  const bool is_retryable = IsRetryable(CodeOf(error));
  ArrayBuilder fitting;
  if (const std::string_view label = LabelOf(error, its_work); !label.empty()) fitting.Add(label);
  if (awaits_changes && is_retryable) fitting.Add("ResumableChangeStreamError");
  // Newer drivers then wait and repeat any command.
  if (is_overload) fitting.Add("SystemOverloadedError").Add("RetryableError");
  // An earlier attempt may have written. With this label, drivers report the error of that one.
  if (!is_admitted && (is_overload || its_work == Work::kRetryableWrite || its_work == Work::kEndOfTransaction))
    fitting.Add("NoWritesPerformed");
  // Drivers add this one only for some codes.
  if (outcome_is_unknown || (!is_admitted && is_retryable && name == "commitTransaction"))
    fitting.Add("UnknownTransactionCommitResult");
  return fitting;
}

std::string Command::Answer(absl::Status status) {
  // The proxy gives up a little before the deadline if another attempt would not fit.
  constexpr std::chrono::milliseconds kLastAttempt(250);
  if ((absl::IsDeadlineExceeded(status) || absl::IsUnavailable(status)) && max_time &&
      Clock::System()->Now() + kLastAttempt >= began + *max_time) {
    status = Error(Code::kMaxTimeMsExpired, "operation exceeded time limit: ", MessageOf(status));
  }
  if (snapshot_time && absl::IsAborted(status))
    status = Error(Code::kSnapshotTooOld,
                   "the snapshot is no longer available: ", MessageOf(status).substr(0, MessageOf(status).rfind(';')));
  if (status.ok()) {
    reply.Append("ok", 1.0);
  } else {
    first_field.clear();
    reply = Object("ok", 0.0);
    repeats = false;
    AppendError(WithChosenCode(status), collection, "", &reply);
    if (ArrayBuilder fitting = LabelsOf(status); !labels && fitting.size() > 0) labels = fitting.Finish();
  }
  if (labels) reply.AppendArray("errorLabels", *labels);
  // A new client learns the time from its handshake.
  if (arguments.Any("lsid") || tells_time) {
    const uint64_t written = call_->write_time();
    const uint64_t latest = std::max<uint64_t>({shared.proxy.hybrid_clock->Latest(), written, 1});
    AppendClusterTime(latest, written != 0 ? written : latest, &reply);
  }
  return reply.Finish();
}

}  // namespace terrane::mongo
