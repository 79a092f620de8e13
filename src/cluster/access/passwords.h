// Turns a password into the keys that the cluster stores. No error quotes the password. Thread-safe.
#pragma once

#include <filesystem>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::access {

// A kind of SCRAM, with MongoDB's sizes.
struct Scram {
  std::string_view name;
  size_t key_bytes;
  size_t salt_bytes;
  int iterations;
  std::string (*hash)(std::string_view bytes);
  std::string (*hmac)(std::string_view key, std::string_view bytes);
  const v1::PasswordKeys& (*keys_of)(const v1::User& user);  // empty ones if the user has none
};
extern const Scram kScramSha256;
extern const Scram kScramSha1;

// SASLprep (RFC 4013), so that a password is the same however a keyboard composes its letters. kInvalidArgument: it is
// empty or too long, or has a forbidden character.
absl::StatusOr<std::string> PreparePassword(std::string_view password);
// With a new salt. Takes some milliseconds.
absl::StatusOr<v1::PasswordKeys> MakePasswordKeys(std::string_view password);
// MongoDB's SCRAM-SHA-1 takes this text as the password. `user` is without its database.
absl::StatusOr<std::string> DigestForSha1(std::string_view user, std::string_view password);
v1::PasswordKeys MakeSha1Keys(std::string_view digest);
// kInvalidArgument begins with the field that is wrong.
absl::Status CheckPasswordKeys(const v1::PasswordKeys& keys, const Scram& scram);

// Between v1::PasswordKeys and v1::ScramCredentials.
template <typename From, typename To>
void CopyKeys(const From& from, To* to) {
  to->set_salt(from.salt());
  to->set_iterations(from.iterations());
  to->set_stored_key(from.stored_key());
  to->set_server_key(from.server_key());
}

// A user of the database admin who may do everything, with keys of both kinds.
absl::StatusOr<v1::User> MakeRootUser(std::string_view name, std::string_view password);

// The first line of the file, without a byte order mark and the end of the line.
absl::StatusOr<std::string> ReadPasswordFile(const std::filesystem::path& file);

}  // namespace terrane::access
