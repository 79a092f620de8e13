// The address of a MySQL or MariaDB server: mysql://USER[:PASSWORD]@HOST[:PORT]/DATABASE[?OPTION=VALUE&...]. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace terrane::relational {

struct Address {
  std::string user, host, database;
  int port = 3306;
  std::optional<std::string> password;
  std::string socket;       // in place of host and port
  std::string option_file;  // its group [client] may have the password, and certificates
  std::string tls_ca;       // set: the connection uses TLS, and the server's certificate must name the host
  std::string tls_mode;     // as MySQL's ssl-mode; it may ask for less than `tls_ca` alone
  std::string uri;          // without the password
};

bool IsMysqlUri(std::string_view text);
// Errors quote nothing of the text, because it may contain a password.
absl::StatusOr<Address> ParseAddress(std::string_view uri);

}  // namespace terrane::relational
