// The handshake, and the commands about connections and sessions.
#include <set>
#include <utility>

#include "common/logging.h"
#include "document/extended_json.h"
#include "document/limits.h"
#include "mongo/commands.h"
#include "mongo/compression.h"
#include "mongo/versions.h"

namespace terrane::mongo {
namespace {

constexpr int32_t kSessionMinutes = Sessions::kLifetime.count();

absl::Status Introduce(Command& command, std::string_view client) {
  constexpr size_t kLongestDescription = 1024;
  if (client.size() > kLongestDescription)
    return Error(Code::kBadValue, "field 'client' has more than ", kLongestDescription, " bytes");
  if (std::exchange(command.peer.introduced, true)) {
    return Error(Code::kClientMetadataCannotBeMutated,
                 "The client metadata document may only be sent in the first hello");
  }
  LogInfo("mongo", "a driver has connected",
          {{"client", command.peer.address}, {"about", document::ToRelaxedJson(client)}});
  const std::optional<ValueView> name = document::FindField(client, "application.name");
  std::lock_guard lock(command.shared.peers_mutex);
  if (name && name->type() == Type::kString) command.peer.application = name->AsString();
  return absl::OkStatus();
}

void AgreeOnCompressors(Command& command) {
  const ValueView offered = command.arguments.Any("compression").value_or(ValueView());
  ArrayBuilder common;
  for (const Field& name : Fields(offered.IsContainer() ? offered.AsDocument() : "")) {
    if (name.value.type() == Type::kString && KnowsCompressor(name.value.AsString())) common.Add(name.value);
  }
  if (common.size() > 0) command.reply.Append("compression", common);
}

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

}  // namespace

absl::Status Hello(Command& command) {
  if (const std::string_view client = command.arguments.Document("client"); !client.empty())
    TERRANE_RETURN_IF_ERROR(Introduce(command, client));
  Builder& reply = command.reply;
  reply.Append(command.name == "hello" ? "isWritablePrimary" : "ismaster", true);
  if (command.arguments.Flag("helloOk")) reply.Append("helloOk", true);
  reply.Append("msg", "isdbgrid");  // so drivers take this server for a mongos
  reply.Append("maxBsonObjectSize", static_cast<int32_t>(document::kMaxDocumentBytes));
  reply.Append("maxMessageSizeBytes", kMaxMessageBytes).Append("maxWriteBatchSize", kMaxStatements);
  reply.Append("localTime", Value::Date(Clock::System()->Wall().count()));
  reply.Append("logicalSessionTimeoutMinutes", kSessionMinutes).Append("connectionId", command.peer.id);
  reply.Append("minWireVersion", kLeastWireVersion)
      .Append("maxWireVersion", kGreatestWireVersion)
      .Append("readOnly", false);
  AgreeOnCompressors(command);
  if (command.arguments.Any("saslSupportedMechs"))
    reply.Append("saslSupportedMechs", ArrayBuilder().Add("SCRAM-SHA-256"));
  if (command.arguments.Flag("loadBalanced")) reply.Append("serviceId", Value::ObjectId(command.shared.service_id));
  return command.arguments.status();
}

absl::Status WhatsMyUri(Command& command) {
  command.reply.Append("you", command.peer.address);
  return absl::OkStatus();
}

absl::Status StartSession(Command& command) {
  command.reply.Append("id", Object("id", Value::Binary(NewUniqueBytes(), /*subtype=*/4)))
      .Append("timeoutMinutes", kSessionMinutes);
  return absl::OkStatus();
}

absl::Status EndSessions(Command& command) {
  TERRANE_ASSIGN_OR_RETURN(const auto sessions, NamedSessions(command));
  for (const std::string_view session : sessions) command.shared.sessions.End(session);
  for (const std::string_view session : sessions) command.shared.proxy.transactions->EndSessions(session);
  command.shared.cursors.KillIf([&](const Cursor& cursor) { return sessions.contains(cursor.session); });
  return absl::OkStatus();
}

absl::Status KillSessions(Command& command) {
  TERRANE_ASSIGN_OR_RETURN(const auto sessions, NamedSessions(command));
  if (sessions.empty()) return KillAllSessions(command);
  for (const std::string_view session : sessions) command.shared.proxy.transactions->EndSessions(session);
  command.shared.cursors.KillIf([&](const Cursor& cursor) { return sessions.contains(cursor.session); });
  return absl::OkStatus();
}

absl::Status KillAllSessions(Command& command) {
  const bool all = command.arguments.DocumentList(command.name).empty();
  TERRANE_RETURN_IF_ERROR(command.arguments.status());
  access::Guard& guard = *command.shared.proxy.guard;
  TERRANE_RETURN_IF_ERROR(guard.Require(command.call(), command.peer.origin, access::Need(), "killAllSessions"));
  if (!all && !guard.users().HasUsers()) return absl::OkStatus();  // the list names no session then
  if (!all) return Error(Code::kNotImplemented, "killAllSessions cannot choose sessions by their users; give []");
  command.shared.proxy.transactions->EndSessions(std::nullopt);
  command.shared.cursors.KillIf([](const Cursor& cursor) { return !cursor.session.empty(); });
  return absl::OkStatus();
}

}  // namespace terrane::mongo
