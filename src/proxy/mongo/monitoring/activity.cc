#include "proxy/mongo/monitoring/activity.h"

#include <map>
#include <set>

#include "absl/strings/numbers.h"
#include "absl/time/time.h"
#include "cluster/workload/filter_shape.h"
#include "common/limits/transaction_limits.h"
#include "proxy/mongo/monitoring/proxy_questions.h"
#include "proxy/mongo/monitoring/shown_command.h"

namespace terrane::mongo {
namespace {

constexpr std::chrono::microseconds kOneMicro(1);

void AppendRunning(uint64_t id, bool short_id, int64_t micros, bool cancelled, Builder* out) {
  out->Append("opid", short_id ? Value::Int32(access::ShortId(id)) : Value::Int64(static_cast<int64_t>(id)));
  out->Append("request", frames::RequestIdText(id)).Append("killPending", cancelled);
  out->Append("secs_running", micros / 1'000'000).Append("microsecs_running", micros);
}

void AppendEffectiveUser(Shared& shared, std::string_view user, Builder* out) {
  if (user.empty()) return;
  const access::MongoName name = shared.proxy.guard->users().MongoNameOf(user);
  out->Append("effectiveUsers", ArrayBuilder().Add(Object("user", name.user).Append("db", name.db)));
}

void AppendClientOf(const Peer& peer, Builder* out) {
  out->Append("connectionId", peer.id).Append("client", peer.address);
  if (!peer.application.empty()) out->Append("appName", peer.application);
  if (!peer.description.empty()) out->AppendDocument("clientMetadata", peer.description);
}

std::string UserOfPeer(Shared& shared, Peer& peer) {
  if (peer.command != nullptr && peer.command->call().visit() != nullptr) return std::string(peer.command->user());
  const access::UserDirectory& users = shared.proxy.guard->users();
  const access::SharedAccount account = users.known() ? users.Identify(&peer.origin).value_or(nullptr) : nullptr;
  return account == nullptr ? "" : account->user.name();
}

bool IsAskedUser(const v1::ProxyQuestion& question, std::string_view user) {
  return !question.has_user() || question.user() == user;
}

std::string NamespaceOfActivity(const Command& command) {
  constexpr size_t kLongestName = 512;
  if (!command.collection.empty()) return workload::Excerpt(command.collection, kLongestName);
  if (command.query() && !command.query()->collection.empty()) return workload::CollectionOf(*command.query());
  return StrCat(workload::Excerpt(command.request.database), ".$cmd");
}

class ActivityReport {
 public:
  ActivityReport(Shared* shared, const v1::ProxyQuestion* question, v1::ProxyAnswer* answer)
      : shared_(*shared), question_(*question), documents_(answer) {}

  // Call it on the peer's loop.
  void AddConnection(Peer& peer) {
    if (peer.command == nullptr && !question_.activity().idle_connections()) return;
    const std::string user = UserOfPeer(shared_, peer);
    if (!IsAskedUser(question_, user)) return;
    Builder report = Object("type", "op").Append("host", host_).Append("desc", StrCat("conn", peer.id));
    AppendClientOf(peer, &report);
    report.Append("active", peer.command != nullptr).Append("currentOpTime", now_text_);
    AppendEffectiveUser(shared_, user, &report);
    if (peer.command != nullptr) AppendCommand(*peer.command, &report);
    documents_.Add(report);
  }

  // Call it after all connections.
  void AddIdleTransactions() {
    std::multimap<int32_t, Builder> by_connection;
    for (const std::string& name : shared_.proxy.transactions->Count().open) {
      const std::optional<Session> session = shared_.sessions.Find(name);
      if (!session || !session->transaction_began || busy_sessions_.contains(name)) continue;
      if (!IsAskedUser(question_, session->user)) continue;
      Builder report = Object("type", "idleSession").Append("host", host_).Append("desc", "inactive transaction");
      report.Append("active", false).Append("lsid", session->Lsid()).Append("transaction", ShowTransaction(*session));
      AppendEffectiveUser(shared_, session->user, &report);
      by_connection.emplace(session->connection, std::move(report));
    }
    if (by_connection.empty()) return;
    MutexLock lock(shared_.peers_mutex);
    for (const Peer* const peer : shared_.peers) {
      for (auto [one, end] = by_connection.equal_range(peer->id); one != end; ++one)
        AppendClientOf(*peer, &one->second);
    }
    lock.unlock();
    for (const auto& [connection, report] : by_connection) documents_.Add(report);
  }

  void AddIdleCursors() {
    for (const int64_t id : shared_.cursors.IdleIds()) {
      const std::optional<Cursors::Facts> cursor = shared_.cursors.FactsOf(id);
      if (!cursor || !IsAskedUser(question_, cursor->user)) continue;
      Builder report = Object("type", "idleCursor").Append("host", host_).Append("ns", cursor->collection);
      if (const std::optional<Session> session = shared_.sessions.Find(cursor->session))
        report.Append("lsid", session->Lsid());
      documents_.Add(report.Append("cursor", ShowCursor(id, *cursor)));
    }
  }

 private:
  int64_t WallMs(MonotonicTime time) const { return wall_.count() + (time - now_) / std::chrono::milliseconds(1); }
  std::string WallText(MonotonicTime time) const {
    return absl::FormatTime("%Y-%m-%dT%H:%M:%E3S%Ez", absl::FromUnixMillis(WallMs(time)), absl::UTCTimeZone());
  }

  void AppendCommand(const Command& command, Builder* out) {
    constexpr size_t kBytesWithLongCommands = size_t{4} << 20;
    const frames::Call& call = command.call();
    if (call.id() == 0) call.SetId(shared_.proxy.guard->operations().NewId());
    const bool short_id = question_.activity().short_ids();
    AppendRunning(call.id(), short_id, (Clock::System()->Now() - command.began) / kOneMicro, call.cancelled(), out);
    out->Append("op", OperationName(command.kind)).Append("ns", NamespaceOfActivity(command));
    const size_t most_bytes =
        documents_.bytes() < kBytesWithLongCommands ? question_.activity().command_bytes() : kShortCommandBytes;
    out->AppendDocument("command", ShownCommand(command.request, command.kind, most_bytes));
    if (command.query()) out->Append("queryShape", workload::ShapeOf(command.query()->filter, /*json=*/false));
    if (access::CallWrites(call)) out->Append("writes", true);
    SearchWork work = call.work();
    if (command.awaited != nullptr) work.Add(command.awaited->call().work());
    if (const std::string plan = PlanSummary(work); !plan.empty()) out->Append("planSummary", plan);
    if (const std::optional<Session> session = shared_.sessions.Find(command.session)) {
      busy_sessions_.insert(command.session);
      out->Append("lsid", session->Lsid());
      if (command.transaction_id && session->transaction_began) out->Append("transaction", ShowTransaction(*session));
    }
    if (command.kind != Kind::kGetMore || command.value.type() != Type::kInt64) return;
    const std::optional<Cursors::Facts> cursor = shared_.cursors.FactsOf(command.value.AsInt64());
    if (!cursor || cursor->user != command.user()) return;
    const int64_t opid = short_id ? access::ShortId(call.id()) : static_cast<int64_t>(call.id());
    out->Append("cursor", ShowCursor(command.value.AsInt64(), *cursor).Append("operationUsingCursorId", opid));
  }

  Builder ShowTransaction(const Session& session) const {
    const MonotonicTime began = *session.transaction_began;
    return Object("parameters", Object("txnNumber", session.last.number).Append("autocommit", false))
        .Append("startWallClockTime", WallText(began))
        .Append("timeOpenMicros", (Clock::System()->Now() - began) / kOneMicro)
        .Append("expiryTime", WallText(began + kTransactionLifetime));
  }

  Builder ShowCursor(int64_t id, const Cursors::Facts& cursor) const {
    const Cursors::History& history = cursor.history;
    Builder shown = Object("cursorId", id).Append("createdDate", Value::Date(WallMs(history.opened)));
    shown.Append("lastAccessDate", Value::Date(WallMs(cursor.idle_since.value_or(now_))));
    shown.Append("nDocsReturned", history.documents).Append("nBatchesReturned", history.batches);
    shown.Append("noCursorTimeout", cursor.never_expires).Append("tailable", cursor.tails || cursor.is_change_stream);
    shown.Append("awaitData", cursor.is_change_stream || history.awaits);
    if (!history.command.empty()) shown.AppendDocument("originatingCommand", history.command);
    return shown;
  }

  Shared& shared_;
  const v1::ProxyQuestion& question_;
  AnswerDocuments documents_;
  const std::string host_ = ReportedHost(shared_);
  const MonotonicTime now_ = Clock::System()->Now();
  const WallTime wall_ = Clock::System()->Wall();
  const std::string now_text_ = WallText(now_);
  std::set<std::string> busy_sessions_;
};

}  // namespace

void DescribeActivity(Shared& shared, const v1::ProxyQuestion& question, v1::ProxyAnswer* answer) {
  ActivityReport report(&shared, &question, answer);
  VisitPeers(shared, [&report](Peer& peer) { report.AddConnection(peer); });
  if (question.activity().idle_sessions()) report.AddIdleTransactions();
  if (question.activity().idle_cursors()) report.AddIdleCursors();
}

bool InterruptWithoutLogin(Shared& shared, const v1::ProxyQuestion& question) {
  bool found = false;
  VisitPeers(shared, [&](Peer& peer) {
    if (peer.command == nullptr || peer.command->call().visit() != nullptr) return;
    if (!access::IsIdOf(peer.command->call(), question.cancel()) || !IsAskedUser(question, UserOfPeer(shared, peer)))
      return;
    peer.command->interrupt();
    found = true;
  });
  return found;
}

Documents ActivityIn(Shared& shared, const v1::ProxyQuestion::Activity& asked, v1::ProxyAnswers* answers) {
  Documents documents;
  for (v1::ProxyAnswer& answer : *answers->mutable_answers()) {
    for (std::string& one : *answer.mutable_documents()) documents.push_back(std::move(one));
    for (const v1::Operation& operation : answer.operations()) {
      uint64_t id = 0;
      if (!absl::SimpleHexAtoi(operation.id(), &id)) continue;
      Builder report = Object("type", "op").Append("host", answer.endpoint()).Append("desc", "gRPC");
      report.Append("client", operation.client()).Append("active", true);
      AppendEffectiveUser(shared, operation.user(), &report);
      const auto micros = static_cast<int64_t>(operation.running_ms() * 1000);
      AppendRunning(id, asked.short_ids(), micros, operation.cancelled(), &report);
      report.Append("op", "command").Append("ns", operation.collection());
      report.Append("command", Object(operation.name(), 1)).Append("queryShape", operation.filter());
      if (operation.writes()) report.Append("writes", true);
      documents.push_back(report.Finish());
    }
  }
  return documents;
}

Task ListActivity(Command& command, Documents* documents, bool all_proxies) {
  v1::ProxyQuestion question;
  v1::ProxyAnswers answers;
  question.mutable_activity()->set_command_bytes(kLongCommandBytes);
  TERRANE_CO_RETURN_IF_ERROR(co_await AskProxies(command, question, all_proxies, &answers));
  const std::vector<std::string> incomplete = IncompleteProxies(answers);
  if (!incomplete.empty()) co_return Unavailable("a proxy has not listed its requests: ", incomplete.front());
  *documents = ActivityIn(command.shared, question.activity(), &answers);
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
