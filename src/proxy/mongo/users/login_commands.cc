// Logins of drivers: SCRAM and MONGODB-X509.
#include <utility>

#include "cluster/access/mongo_roles.h"
#include "common/limits/collection_name.h"
#include "net/rpc/subject_text.h"
#include "proxy/mongo/commands.h"

namespace terrane::mongo {
namespace {

// Also writes the audit log.
template <typename... Args>
absl::Status RefuseLogin(Command& command, Code code, const Args&... why) {
  const absl::Status refusal = absl::UnauthenticatedError(StrCat(why...));
  return WithCode(command.shared.proxy.guard->Refuse({"", command.peer.address}, "Login", refusal), code);
}

absl::Status CheckMechanism(Command& command, std::string_view expected) {
  if (!command.shared.proxy.guard->users().TakesLogins()) {
    return Error(Code::kMechanismUnavailable,
                 "this cluster has no users; remove name and password from the connection string");
  }
  const std::string_view mechanism = command.arguments.Text("mechanism");
  if (mechanism == expected) return absl::OkStatus();
  if (mechanism == access::kScramSha1.name && command.name == "saslStart") {
    return RefuseLogin(command, Code::kMechanismUnavailable,
                       "SCRAM-SHA-1 is not allowed; use authMechanism=SCRAM-SHA-256, or set ", access::kSha1Setting,
                       " to on");
  }
  return RefuseLogin(command, Code::kMechanismUnavailable, "the mechanism '", mechanism,
                     "' is not supported; use authMechanism=SCRAM-SHA-256 or MONGODB-X509");
}

std::string_view PayloadOf(Command& command) {
  const std::optional<ValueView> payload = command.arguments.Any("payload");
  return payload && payload->type() == Type::kBinary ? payload->AsBinary() : "";
}

void AnswerStep(Command& command, std::string_view message, bool done) {
  command.reply.Append("conversationId", 1).Append("done", done).Append("payload", Value::Binary(message));
}

}  // namespace

absl::Status SaslStart(Command& command) {
  const bool by_sha1 = command.arguments.Text("mechanism") == access::kScramSha1.name &&
                       command.shared.proxy.guard->users().AllowsSha1();
  const access::Scram& scram = by_sha1 ? access::kScramSha1 : access::kScramSha256;
  TERRANE_RETURN_IF_ERROR(CheckMechanism(command, scram.name));
  // The connection keeps it until the next step.
  const std::string_view database = command.request.database.substr(0, kMaxCollectionNameBytes);
  const absl::StatusOr<access::Logins::Challenge> challenge =
      command.shared.proxy.guard->logins().Start(PayloadOf(command), database, scram);
  if (!challenge.ok()) return WithCode(challenge.status(), Code::kAuthenticationFailed);
  command.peer.login = {challenge->conversation,
                        Arguments("options", command.arguments.Document("options")).Flag("skipEmptyExchange")};
  AnswerStep(command, challenge->message, /*done=*/false);
  return absl::OkStatus();
}

absl::Status SaslContinue(Command& command) {
  Peer& peer = command.peer;
  std::optional<Peer::Login> login = std::exchange(peer.login, std::nullopt);
  if (!login) return Error(Code::kAuthenticationFailed, "no login is under way; begin with saslStart");
  std::string message;
  bool done = true;
  if (!login->proof) {
    const absl::StatusOr<access::Logins::Success> success = command.shared.proxy.guard->FinishLogin(
        login->conversation, PayloadOf(command), peer.address, peer.origin.server_address);
    // Applications search for the first two words.
    if (!success.ok())
      return Error(Code::kAuthenticationFailed, "Authentication failed: ", MessageOf(success.status()));
    login->proof = success->proof;
    message = success->message;
    done = login->skips_empty_exchange;
  }
  if (done) {
    peer.origin.proof = login->proof;
  } else {
    peer.login = login;
  }
  AnswerStep(command, message, done);
  return absl::OkStatus();
}

absl::Status Authenticate(Command& command) {
  TERRANE_RETURN_IF_ERROR(CheckMechanism(command, "MONGODB-X509"));
  access::Guard& guard = *command.shared.proxy.guard;
  frames::Origin& origin = command.peer.origin;
  origin.proof.reset();
  absl::StatusOr<access::SharedAccount> account = guard.users().Identify(&origin);
  if (account.ok() && (*account)->user.name().empty())
    account = absl::UnauthenticatedError("the client has no certificate of a user");
  if (!account.ok())
    return WithCode(guard.Refuse({"", origin.address}, "Login", account.status()), Code::kAuthenticationFailed);
  const std::string user = access::ShortUserName((*account)->user);
  // Drivers that know the subject of their certificate name it as a whole.
  if (const std::string_view named = command.arguments.Text("user");
      !named.empty() && named != user &&
      (!origin.certificate || rpc::NormalSubject(named) != origin.certificate->subject) &&
      named.find(StrCat("CN=", user)) == named.npos)
    return RefuseLogin(command, Code::kAuthenticationFailed, "the certificate is that of ", user, ", not of ", named);
  guard.NoteLogin({(*account)->user.name(), origin.address}, "MONGODB-X509");
  command.reply.Append("dbname", "$external").Append("user", user);
  return absl::OkStatus();
}

absl::Status Logout(Command& command) {
  command.peer.origin.proof.reset();
  return absl::OkStatus();
}

absl::Status ConnectionStatus(Command& command) {
  const access::UserDirectory& directory = command.shared.proxy.guard->users();
  access::SharedAccount account =
      directory.HasUsers() ? directory.Identify(&command.peer.origin).value_or(nullptr) : nullptr;
  if (account != nullptr && account->user.name().empty()) account = nullptr;
  ArrayBuilder users;
  if (account != nullptr) {
    const access::MongoName name = access::MongoNameOf(account->user);
    users.Add(Object("user", name.user).Append("db", name.db));
  }
  Builder info = Object("authenticatedUsers", users);
  const access::Roles roles = account != nullptr ? account->user.roles() : access::Roles();
  info.Append("authenticatedUserRoles", access::MongoRoles(access::WithIncluded(roles, *directory.custom_roles())));
  if (command.arguments.Flag("showPrivileges")) {
    info.Append("authenticatedUserPrivileges",
                account != nullptr ? access::MongoPrivileges(account->grants.List()) : ArrayBuilder());
  }
  command.reply.Append("authInfo", info);
  return command.arguments.status();
}

}  // namespace terrane::mongo
