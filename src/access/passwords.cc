#include "access/passwords.h"

#include <stringprep.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <memory>

#include "common/status.h"
#include "document/utf8.h"
#include "rpc/scram.h"

namespace terrane::access {
namespace {

constexpr size_t kLongestPassword = 1024;

}  // namespace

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
  keys.set_salt(rpc::SecretRandomBytes(kSaltBytes));
  keys.set_iterations(kPasswordIterations);
  const rpc::ScramSecrets secrets = rpc::DeriveSecrets(prepared, keys.salt(), keys.iterations());
  keys.set_stored_key(secrets.stored_key);
  keys.set_server_key(secrets.server_key);
  return keys;
}

absl::Status CheckPasswordKeys(const v1::PasswordKeys& keys) {
  if (keys.salt().size() == kSaltBytes && keys.iterations() >= rpc::kLeastScramIterations &&
      keys.stored_key().size() == rpc::kScramKeyBytes && keys.server_key().size() == rpc::kScramKeyBytes) {
    return absl::OkStatus();
  }
  return InvalidArgument("the keys of the password are damaged");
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
