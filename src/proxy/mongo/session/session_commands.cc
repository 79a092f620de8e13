// The commands and stages about connections and sessions.
#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "net/rpc/scram.h"
#include "proxy/mongo/audited.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/monitoring/proxy_questions.h"

namespace terrane::mongo {
namespace {

using ChosenSessions = v1::ProxyQuestion::Sessions;

constexpr int32_t kSessionMinutes = Sessions::kLifetime.count();

// A driver may end its sessions on a connection without a login. Such a client has none.
absl::StatusOr<std::set<std::string>> NamedSessions(Command& command) {
  const access::UserDirectory& users = command.shared.proxy.guard->users();
  const access::SharedAccount account =
      users.known() ? users.Identify(&command.peer.origin).value_or(nullptr) : nullptr;
  std::set<std::string> sessions;
  for (const std::string_view lsid : command.arguments.DocumentList(command.name)) {
    TERRANE_ASSIGN_OR_RETURN(std::string session, SessionOf(lsid, account == nullptr ? "" : account->user.name()));
    if (account != nullptr) sessions.insert(std::move(session));
  }
  TERRANE_RETURN_IF_ERROR(command.arguments.status());
  return sessions;
}

absl::Status KeepSessionAlive(Command& command, std::string_view lsid) {
  TERRANE_ASSIGN_OR_RETURN(const std::string name, SessionOf(lsid, command.user()));
  command.shared.sessions.Use(name, lsid, command.user(), /*has_number=*/false, command.began);
  return absl::OkStatus();
}

// Reads an array of {user, db}.
absl::Status ChooseSessionsOfUsers(const Command& command, Arguments& owner, std::string_view field,
                                   ChosenSessions* chosen) {
  for (const Field& element : Fields(owner.Array(field))) {
    if (element.value.type() == Type::kNull) continue;
    if (element.value.type() != Type::kDocument)
      return Error(Code::kTypeMismatch, "field '", field, ".", element.name, "' must be an object with user and db");
    Arguments named(field, element.value.AsDocument());
    const std::string_view user = named.Text("user"), database = named.Text("db");
    TERRANE_RETURN_IF_ERROR(named.Finish());
    named.Require("user");
    named.Require("db");
    TERRANE_RETURN_IF_ERROR(named.status());
    // A dropped user may still have sessions.
    const access::SharedAccount account = command.shared.proxy.guard->users().FindIn(user, database);
    chosen->add_users(rpc::Sha256(account != nullptr ? account->user.name() : StrCat(user, "@", database)));
  }
  return owner.status();
}

// With the uid that currentOp shows, an lsid names the session of any user.
absl::Status ChooseSession(const Command& command, std::string_view lsid, ChosenSessions* chosen) {
  TERRANE_ASSIGN_OR_RETURN(std::string name, SessionOf(lsid, command.user()));
  const ValueView uid = FindDirect(lsid, "uid").value_or(ValueView());
  if (uid.type() == Type::kBinary && uid.AsBinary() != rpc::Sha256(command.user())) {
    TERRANE_RETURN_IF_ERROR(command.Require({access::action::kKillAnySession}));
    name = StrCat(FindDirect(lsid, "id")->AsBinary(), uid.AsBinary());
  }
  chosen->add_sessions(std::move(name));
  return absl::OkStatus();
}

absl::Status ChooseSessionsByPattern(const Command& command, std::string_view bson, ChosenSessions* chosen) {
  Arguments pattern(command.name, bson);
  pattern.Refuse({"roles"});
  const std::optional<ValueView> uid = pattern.Any("uid");
  if (uid && uid->type() != Type::kBinary) return Error(Code::kTypeMismatch, "field 'uid' must be binary data");
  if (pattern.Any("lsid")) {
    TERRANE_RETURN_IF_ERROR(ChooseSession(command, pattern.Document("lsid"), chosen));
  } else if (uid) {
    chosen->add_users(std::string(uid->AsBinary()));
  } else {
    TERRANE_RETURN_IF_ERROR(ChooseSessionsOfUsers(command, pattern, "users", chosen));
  }
  if (bson == kEmptyDocument) chosen->set_all(true);
  return pattern.Finish();
}

absl::Status ChooseSessionsToKill(Command& command, ChosenSessions* chosen) {
  Arguments& arguments = command.arguments;
  const std::string_view list = arguments.Array(command.name);
  TERRANE_RETURN_IF_ERROR(arguments.status());
  chosen->set_spared_request(command.call().id());
  chosen->set_all(list.empty() || list == kEmptyDocument);
  if (chosen->all()) return command.Require({access::action::kKillAnySession});
  if (command.name == "killAllSessions") return ChooseSessionsOfUsers(command, arguments, command.name, chosen);
  const auto choose = command.name == "killSessions" ? ChooseSession : ChooseSessionsByPattern;
  for (const std::string_view one : arguments.DocumentList(command.name))
    TERRANE_RETURN_IF_ERROR(choose(command, one, chosen));
  return arguments.status();
}

absl::Status ChooseSessionsToList(const Command& command, const Field& stage, ChosenSessions* chosen) {
  Arguments options(stage.name, stage.value.AsDocument());
  if (const std::optional<ValueView> all = options.Any("allUsers"); all && all->type() != Type::kBool)
    return Error(Code::kTypeMismatch, "field '", stage.name, ".allUsers' must be true or false");
  chosen->set_all(options.Flag("allUsers"));
  TERRANE_RETURN_IF_ERROR(ChooseSessionsOfUsers(command, options, "users", chosen));
  TERRANE_RETURN_IF_ERROR(options.Finish());
  if (chosen->all() && !chosen->users().empty())
    return Error(Code::kBadValue, stage.name, " takes either allUsers or users");
  const std::string own = rpc::Sha256(command.user());
  if (chosen->users().empty()) chosen->add_users(own);
  const bool only_own = !chosen->all() && std::ranges::count(chosen->users(), own) == chosen->users_size();
  return only_own ? absl::OkStatus() : command.Require({access::action::kListSessions});
}

// A session that has used several proxies appears once, with its last use.
Documents LatestOfEachSession(const v1::ProxyAnswers& answers) {
  const auto last_use = [](std::string_view bson) { return FindDirect(bson, "lastUse").value_or(ValueView()); };
  std::map<std::string_view, std::string_view> by_id;
  for (const v1::ProxyAnswer& answer : answers.answers()) {
    for (const std::string& one : answer.documents()) {
      std::string_view& kept = by_id[FirstField(one).element];
      if (kept.empty() || document::Compare(last_use(kept), last_use(one)) < 0) kept = one;
    }
  }
  Documents documents;
  documents.reserve(by_id.size());
  for (const auto& [id, one] : by_id) documents.emplace_back(one);
  return documents;
}

}  // namespace

absl::Status WhatsMyUri(Command& command) {
  command.reply.Append("you", command.peer.address);
  return absl::OkStatus();
}

// The Go driver mgo, which some metrics agents use, gives up a connection without this. No login takes the nonce.
absl::Status GetNonce(Command& command) {
  command.reply.Append("nonce", NewUniqueId());
  return absl::OkStatus();
}

absl::Status StartSession(Command& command) {
  const std::string lsid = Object("id", Value::Binary(NewUniqueBytes(), /*subtype=*/4)).Finish();
  command.reply.AppendDocument("id", lsid).Append("timeoutMinutes", kSessionMinutes);
  return KeepSessionAlive(command, lsid);
}

absl::Status RefreshSessions(Command& command) {
  // Nothing is lost by a wrong entry: a session that has expired begins again with its next command.
  for (const std::string_view lsid : command.arguments.DocumentList(command.name))
    KeepSessionAlive(command, lsid).IgnoreError();
  return absl::OkStatus();
}

absl::Status EndSessions(Command& command) {
  TERRANE_ASSIGN_OR_RETURN(const auto sessions, NamedSessions(command));
  for (const std::string_view session : sessions) command.shared.sessions.End(session);
  for (const std::string_view session : sessions) command.shared.proxy.transactions->EndSessions(session);
  command.shared.cursors.KillIf([&](const Cursor& cursor) { return sessions.contains(cursor.session); });
  return absl::OkStatus();
}

Task KillSessions(Command& command) {
  v1::ProxyQuestion question;
  v1::ProxyAnswers answers;
  TERRANE_CO_RETURN_IF_ERROR(ChooseSessionsToKill(command, question.mutable_kill_sessions()));
  const bool all_proxies = command.FollowsMongoDb();
  const bool of_others = command.account().grants.Allow({access::action::kKillAnySession});
  access::AuditLog::Command audited = BeginAudited(command, of_others ? access::Effect::kOnce : access::Effect::kNone);
  const absl::Status status = co_await AskProxies(command, question, all_proxies, &answers);
  if (status.ok()) AppendIncomplete(command, answers);
  co_return EndAudited(command, std::move(audited), status);
}

Task ReportSessions(Command& command, const Field& stage, Documents* documents) {
  const bool all_proxies = stage.name == "$listSessions";
  if (all_proxies && command.collection != "config.system.sessions")
    co_return Error(Code::kInvalidNamespace, "$listSessions runs only on config.system.sessions");
  if (!all_proxies && !command.value.IsNumber())
    co_return Error(Code::kInvalidNamespace, "$listLocalSessions needs {aggregate: 1}, not a collection");
  v1::ProxyQuestion question;
  v1::ProxyAnswers answers;
  TERRANE_CO_RETURN_IF_ERROR(ChooseSessionsToList(command, stage, question.mutable_list_sessions()));
  TERRANE_CO_RETURN_IF_ERROR(co_await AskProxies(command, question, all_proxies, &answers));
  AppendIncomplete(command, answers);
  const std::function<absl::Status()> merge = [&] {
    *documents = LatestOfEachSession(answers);
    return absl::OkStatus();
  };
  co_return co_await command.OnWorker(merge);
}

}  // namespace terrane::mongo
