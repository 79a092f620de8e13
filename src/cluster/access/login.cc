#include "cluster/access/login.h"

#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "common/base/status.h"
#include "document/utf8.h"

namespace terrane::access {
namespace {

// A name has up to 512 bytes, of which each comma and equals sign takes three here.
constexpr size_t kLongestScramMessage = 3 * 512 + 256;
constexpr size_t kNonceBytes = 24;
constexpr size_t kHeaderOfFirst = 3;  // "n,,"
constexpr std::chrono::minutes kTimeForLogin(1);

std::string UserIn(std::string_view client_first) {
  const std::string_view name = rpc::ScramAttribute(client_first.substr(kHeaderOfFirst), 'n').value_or("");
  return absl::StrReplaceAll(ToAbsl(name), {{"=2C", ","}, {"=3D", "="}});
}

}  // namespace

absl::StatusOr<Logins::Challenge> Logins::Start(std::string_view client_first, std::string_view database,
                                                const Scram& scram) const {
  if (!users_.TakesLogins())
    return FailedPrecondition("this cluster has no users; connect without a name and a password");
  const bool begins_well = client_first.starts_with("n,,n=") || client_first.starts_with("y,,n=");
  const std::string_view nonce = rpc::ScramAttribute(client_first, 'r').value_or("");
  if (!begins_well || nonce.empty() || client_first.size() > kLongestScramMessage || !document::IsUtf8(client_first) ||
      client_first.find('\n') != std::string_view::npos) {
    return InvalidArgument("expected the first message of ", scram.name, " without channel binding: n,,n=USER,r=NONCE");
  }
  const std::string name = UserIn(client_first);
  const SharedAccount account = database.empty() ? users_.Resolve(name) : users_.FindIn(name, database);
  const v1::PasswordKeys decoy = users_.DecoyKeys(name, scram);
  const v1::User& user = account != nullptr ? account->user : v1::User::default_instance();
  const v1::PasswordKeys& keys = scram.keys_of(user).salt().empty() ? decoy : scram.keys_of(user);
  Challenge challenge;
  challenge.message = StrCat("r=", nonce, absl::Base64Escape(rpc::SecretRandomBytes(kNonceBytes)),
                             ",s=", absl::Base64Escape(keys.salt()), ",i=", keys.iterations());
  const std::string state =
      StrCat(clock_.Now().count(), "\n", client_first, "\n", challenge.message, "\n", scram.name, "\n", database);
  challenge.conversation = rpc::HmacSha256(seal_key_, state) + state;
  return challenge;
}

absl::StatusOr<Logins::Success> Logins::Finish(std::string_view conversation, std::string_view client_final,
                                               std::string* user) const {
  const std::string_view seal = conversation.substr(0, rpc::kScramKeyBytes);
  const std::string_view state = conversation.substr(seal.size());
  absl::Status too_late =
      absl::UnauthenticatedError("this proxy has not begun the login within the last minute; begin it again");
  if (!rpc::SameSecret(seal, rpc::HmacSha256(seal_key_, state))) return too_late;
  const std::vector<std::string> parts = absl::StrSplit(ToAbsl(state), absl::MaxSplits('\n', 4));
  const std::string& client_first = parts[1];
  const std::string& server_first = parts[2];
  const Scram& scram = parts[3] == kScramSha1.name ? kScramSha1 : kScramSha256;
  const std::string& database = parts[4];
  *user = UserIn(client_first);
  const SharedAccount account = database.empty() ? users_.Resolve(*user) : users_.FindIn(*user, database);
  if (account != nullptr) *user = account->user.name();
  int64_t begun = 0;
  if (!absl::SimpleAtoi(parts[0], &begun) || clock_.Now() > MonotonicTime(begun) + kTimeForLogin) return too_late;

  const std::string without_proof = StrCat("c=", absl::Base64Escape(client_first.substr(0, kHeaderOfFirst)),
                                           ",r=", rpc::ScramAttribute(server_first, 'r').value_or(""));
  std::string proof;
  if (!client_final.starts_with(without_proof + ",p=") ||
      !absl::Base64Unescape(ToAbsl(client_final.substr(without_proof.size() + 3)), &proof) ||
      proof.size() != scram.key_bytes) {
    return absl::UnauthenticatedError("expected the final message of SCRAM: c=biws,r=NONCE,p=PROOF");
  }
  const std::string exchange = StrCat(client_first.substr(kHeaderOfFirst), ",", server_first, ",", without_proof);
  const v1::PasswordKeys& keys =
      account != nullptr ? scram.keys_of(account->user) : v1::PasswordKeys::default_instance();
  const std::string client_key = rpc::Xor(proof, scram.hmac(keys.stored_key(), exchange));
  if (!rpc::SameSecret(scram.hash(client_key), keys.stored_key()))
    return absl::UnauthenticatedError("wrong user name or password");
  return Success{"v=" + absl::Base64Escape(scram.hmac(keys.server_key(), exchange)),
                 &scram == &kScramSha256 ? MakeToken(*user, client_key, clock_.Wall() + kTokenLifetime) : "",
                 {*user, keys.stored_key(), std::chrono::milliseconds::max()},
                 scram.name};
}

}  // namespace terrane::access
