#include "net/rpc/scram.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include <cstdlib>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_replace.h"
#include "common/base/status.h"

namespace terrane::rpc {
namespace {

const unsigned char* Unsigned(std::string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}
unsigned char* Unsigned(std::string* bytes) {
  return reinterpret_cast<unsigned char*>(bytes->data());
}

// OpenSSL fails here only without memory or without randomness. To continue would let clients in with a key of zeros.
void MustSucceed(bool succeeded) {
  if (!succeeded) std::abort();
}

}  // namespace

std::string Sha256(std::string_view bytes) {
  std::string hash(kScramKeyBytes, '\0');
  MustSucceed(EVP_Digest(bytes.data(), bytes.size(), Unsigned(&hash), nullptr, EVP_sha256(), nullptr) == 1);
  return hash;
}

std::string HmacSha256(std::string_view key, std::string_view bytes) {
  std::string hash(kScramKeyBytes, '\0');
  MustSucceed(EVP_Q_mac(nullptr, "HMAC", nullptr, "SHA256", nullptr, key.data(), key.size(), Unsigned(bytes),
                        bytes.size(), Unsigned(&hash), hash.size(), nullptr) != nullptr);
  return hash;
}

std::string Xor(std::string a, std::string_view b) {
  for (size_t i = 0; i < a.size(); ++i) a[i] = static_cast<char>(a[i] ^ b[i]);
  return a;
}

bool SameSecret(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

std::string SecretRandomBytes(size_t size) {
  std::string bytes(size, '\0');
  MustSucceed(RAND_bytes(Unsigned(&bytes), static_cast<int>(size)) == 1);
  return bytes;
}

ScramSecrets DeriveSecrets(std::string_view password, std::string_view salt, int iterations) {
  std::string salted(kScramKeyBytes, '\0');
  MustSucceed(PKCS5_PBKDF2_HMAC(password.data(), static_cast<int>(password.size()), Unsigned(salt),
                                static_cast<int>(salt.size()), iterations, EVP_sha256(), kScramKeyBytes,
                                Unsigned(&salted)) == 1);
  const std::string client_key = HmacSha256(salted, "Client Key");
  return {client_key, Sha256(client_key), HmacSha256(salted, "Server Key")};
}

std::optional<std::string_view> ScramAttribute(std::string_view message, char name) {
  while (!message.empty()) {
    const std::string_view attribute = message.substr(0, message.find(','));
    if (attribute.size() >= 2 && attribute[0] == name && attribute[1] == '=') return attribute.substr(2);
    message.remove_prefix(std::min(attribute.size() + 1, message.size()));
  }
  return std::nullopt;
}

ScramClient::ScramClient(std::string_view user, std::string password, std::string nonce)
    : password_(std::move(password)),
      nonce_(std::move(nonce)),
      first_bare_(StrCat("n=", absl::StrReplaceAll(ToAbsl(user), {{"=", "=3D"}, {",", "=2C"}}), ",r=", nonce_)) {}

absl::StatusOr<std::string> ScramClient::Final(std::string_view server_first) {
  const std::string_view nonce = ScramAttribute(server_first, 'r').value_or("");
  std::string salt;
  int iterations = 0;
  if (!nonce.starts_with(nonce_) ||
      !absl::Base64Unescape(ToAbsl(ScramAttribute(server_first, 's').value_or("")), &salt) ||
      !absl::SimpleAtoi(ToAbsl(ScramAttribute(server_first, 'i').value_or("")), &iterations) ||
      iterations < kLeastScramIterations || iterations > kMostScramIterations) {
    return absl::UnauthenticatedError("the server's first message of the login is not valid SCRAM-SHA-256");
  }
  const ScramSecrets secrets = DeriveSecrets(password_, salt, iterations);
  const std::string without_proof = StrCat("c=biws,r=", nonce);
  const std::string exchange = StrCat(first_bare_, ",", server_first, ",", without_proof);
  server_signature_ = HmacSha256(secrets.server_key, exchange);
  return StrCat(without_proof,
                ",p=", absl::Base64Escape(Xor(secrets.client_key, HmacSha256(secrets.stored_key, exchange))));
}

absl::Status ScramClient::Check(std::string_view server_final) const {
  if (SameSecret(ScramAttribute(server_final, 'v').value_or(""), absl::Base64Escape(server_signature_)))
    return absl::OkStatus();
  return absl::UnauthenticatedError("the server has accepted the login, but does not know the password");
}

}  // namespace terrane::rpc
