// The commands about connections and sessions.
#include <set>
#include <utility>

#include "mongo/commands.h"

namespace terrane::mongo {
namespace {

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

}  // namespace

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
  TERRANE_RETURN_IF_ERROR(command.Require({access::action::kKillAnySession}));  // killSessions comes here too
  if (!all && !guard.users().HasUsers()) return absl::OkStatus();               // the list names no session then
  if (!all) return Error(Code::kNotImplemented, "killAllSessions cannot choose sessions by their users; give []");
  command.shared.proxy.transactions->EndSessions(std::nullopt);
  command.shared.cursors.KillIf([](const Cursor& cursor) { return !cursor.session.empty(); });
  return absl::OkStatus();
}

}  // namespace terrane::mongo
