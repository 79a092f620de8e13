#include "cluster/access/passwords.h"

#include <openssl/evp.h>
#include <stringprep.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <memory>

#include "absl/strings/escaping.h"
#include "cluster/access/roles.h"
#include "cluster/access/user_names.h"
#include "common/base/status.h"
#include "document/utf8.h"
#include "net/rpc/scram.h"

namespace terrane::access {
namespace {

constexpr size_t kLongestPassword = 1024;
constexpr size_t kSha1Bytes = 20;
constexpr size_t kMd5Bytes = 16;

const unsigned char* InBytes(std::string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

// OpenSSL fails here only without memory. To continue would let clients in with a key of zeros.
template <typename Compute>
std::string Sha1Result(Compute compute) {
  std::string result(kSha1Bytes, '\0');
  if (!compute(reinterpret_cast<unsigned char*>(result.data()))) std::abort();
  return result;
}

std::string Sha1(std::string_view bytes) {
  return Sha1Result([&](unsigned char* out) {
    return EVP_Digest(bytes.data(), bytes.size(), out, nullptr, EVP_sha1(), nullptr) == 1;
  });
}

std::string HmacSha1(std::string_view key, std::string_view bytes) {
  return Sha1Result([&](unsigned char* out) {
    return EVP_Q_mac(nullptr, "HMAC", nullptr, "SHA1", nullptr, key.data(), key.size(), InBytes(bytes), bytes.size(),
                     out, kSha1Bytes, nullptr) != nullptr;
  });
}

const v1::PasswordKeys& Sha256KeysOf(const v1::User& user) {
  return user.keys();
}

const v1::PasswordKeys& Sha1KeysOf(const v1::User& user) {
  return user.sha1_keys();
}

}  // namespace

const Scram kScramSha256{"SCRAM-SHA-256", rpc::kScramKeyBytes, 28, 15'000, rpc::Sha256, rpc::HmacSha256, Sha256KeysOf};
const Scram kScramSha1{"SCRAM-SHA-1", kSha1Bytes, 16, 10'000, Sha1, HmacSha1, Sha1KeysOf};

absl::StatusOr<std::string> PreparePassword(std::string_view password) {
  if (password.size() > kLongestPassword || !document::IsUtf8(password) ||
      password.find('\0') != std::string_view::npos)
    return InvalidArgument("the password must be UTF-8 text of up to ", kLongestPassword, " bytes");
  char* prepared = nullptr;
  const int result = stringprep_profile(std::string(password).c_str(), &prepared, "SASLprep", {});
  const std::unique_ptr<char, decltype(&std::free)> owned(prepared, std::free);
  if (result != STRINGPREP_OK) {
    return InvalidArgument(
        "the password has a control character, or mixes scripts of both directions; SCRAM does not allow that");
  }
  if (*prepared == '\0') return InvalidArgument("the password is empty");
  return std::string(prepared);
}

absl::StatusOr<v1::PasswordKeys> MakePasswordKeys(std::string_view password) {
  TERRANE_ASSIGN_OR_RETURN(const std::string prepared, PreparePassword(password));
  v1::PasswordKeys keys;
  keys.set_salt(rpc::SecretRandomBytes(kScramSha256.salt_bytes));
  keys.set_iterations(kScramSha256.iterations);
  const rpc::ScramSecrets secrets = rpc::DeriveSecrets(prepared, keys.salt(), keys.iterations());
  keys.set_stored_key(secrets.stored_key);
  keys.set_server_key(secrets.server_key);
  return keys;
}

absl::StatusOr<std::string> DigestForSha1(std::string_view user, std::string_view password) {
  const std::string text = StrCat(user, ":mongo:", password);
  std::string digest(kMd5Bytes, '\0');
  if (EVP_Digest(text.data(), text.size(), reinterpret_cast<unsigned char*>(digest.data()), nullptr, EVP_md5(),
                 nullptr) != 1)
    return FailedPrecondition("SCRAM-SHA-1 needs MD5, which this OpenSSL does not offer");
  return absl::BytesToHexString(digest);
}

v1::PasswordKeys MakeSha1Keys(std::string_view digest) {
  v1::PasswordKeys keys;
  keys.set_salt(rpc::SecretRandomBytes(kScramSha1.salt_bytes));
  keys.set_iterations(kScramSha1.iterations);
  const std::string salted = Sha1Result([&](unsigned char* out) {
    return PKCS5_PBKDF2_HMAC(digest.data(), static_cast<int>(digest.size()), InBytes(keys.salt()),
                             static_cast<int>(keys.salt().size()), keys.iterations(), EVP_sha1(), kSha1Bytes, out) == 1;
  });
  keys.set_stored_key(Sha1(HmacSha1(salted, "Client Key")));
  keys.set_server_key(HmacSha1(salted, "Server Key"));
  return keys;
}

absl::Status CheckPasswordKeys(const v1::PasswordKeys& keys, const Scram& scram) {
  if (keys.salt().size() != scram.salt_bytes)
    return InvalidArgument("salt must have ", scram.salt_bytes, " bytes, not ", keys.salt().size());
  if (keys.iterations() < rpc::kLeastScramIterations || keys.iterations() > rpc::kMostScramIterations) {
    return InvalidArgument("iterations must be from ", rpc::kLeastScramIterations, " to ", rpc::kMostScramIterations,
                           ", not ", keys.iterations());
  }
  for (const auto& [field, bytes] :
       {std::pair("stored_key", keys.stored_key().size()), std::pair("server_key", keys.server_key().size())}) {
    if (bytes != scram.key_bytes) return InvalidArgument(field, " must have ", scram.key_bytes, " bytes, not ", bytes);
  }
  return absl::OkStatus();
}

absl::StatusOr<v1::User> MakeRootUser(std::string_view name, std::string_view password) {
  v1::User root;
  root.set_name(FullUserName(name, kAdminDatabase));
  root.set_database(kAdminDatabase);
  root.add_roles()->set_kind(v1::UserRole::ADMIN);
  TERRANE_RETURN_IF_ERROR(CheckUserName(name));
  TERRANE_RETURN_IF_ERROR(CheckUserName(root.name()));
  TERRANE_ASSIGN_OR_RETURN(*root.mutable_keys(), MakePasswordKeys(password));
  TERRANE_ASSIGN_OR_RETURN(const std::string digest, DigestForSha1(name, password));
  *root.mutable_sha1_keys() = MakeSha1Keys(digest);
  return root;
}

absl::StatusOr<std::string> ReadPasswordFile(const std::filesystem::path& file) {
  std::ifstream stream(file, std::ios::binary);
  std::string line(2 * kLongestPassword, '\0');
  stream.read(line.data(), static_cast<std::streamsize>(line.size()));
  if (!stream.is_open() || stream.bad())
    return InvalidArgument("cannot read the password from ", file.native(), ": ", std::strerror(errno));
  line.resize(static_cast<size_t>(stream.gcount()));
  if (line.starts_with("\xef\xbb\xbf")) line.erase(0, 3);
  absl::StatusOr<std::string> password = PreparePassword(line.substr(0, line.find_first_of("\r\n")));
  return password.ok() ? password : Annotate(password.status(), file.native());
}

}  // namespace terrane::access
