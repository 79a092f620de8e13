// The arithmetic of SCRAM-SHA-256 (RFC 5802, RFC 7677), and the client's side of a login. All values are raw bytes unless
// a comment says otherwise. Thread-safe, apart from ScramClient.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace terrane::rpc {

inline constexpr size_t kScramKeyBytes = 32;
inline constexpr int kLeastScramIterations = 4096;
// A server could keep its client busy with more.
inline constexpr int kMostScramIterations = 10'000'000;

std::string Sha256(std::string_view bytes);
std::string HmacSha256(std::string_view key, std::string_view bytes);
// REQUIRES: both have the same size.
std::string Xor(std::string a, std::string_view b);
// Takes the same time wherever they differ.
bool SameSecret(std::string_view a, std::string_view b);
std::string SecretRandomBytes(size_t size);

struct ScramSecrets {
  std::string client_key;
  std::string stored_key;  // the hash of client_key
  std::string server_key;
};
// Takes about a millisecond for each 2,000 iterations. `password` is in the form that SASLprep gives it.
ScramSecrets DeriveSecrets(std::string_view password, std::string_view salt, int iterations);

// The value of `name` in a message such as "r=abc,s=def". nullopt: there is none.
std::optional<std::string_view> ScramAttribute(std::string_view message, char name);

// One login. Call the functions in their order.
class ScramClient {
 public:
  // `nonce`: random printable text without a comma.
  ScramClient(std::string_view user, std::string password, std::string nonce);

  std::string First() const { return "n,," + first_bare_; }
  // These two return kUnauthenticated if the server breaks the rules, or does not know the password.
  absl::StatusOr<std::string> Final(std::string_view server_first);
  absl::Status Check(std::string_view server_final) const;

 private:
  const std::string password_;
  const std::string nonce_;
  const std::string first_bare_;
  std::string server_signature_;
};

}  // namespace terrane::rpc
