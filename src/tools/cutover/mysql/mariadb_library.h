// Internal: loads libmariadb when it is first needed, so that the other commands and the servers do not pay for it.
#pragma once

#include <mysql.h>

#include <string>

#include "absl/status/status.h"

namespace terrane::cutover {

#define TERRANE_MARIADB_FUNCTIONS(F) \
  F(affected_rows)                   \
  F(close)                           \
  F(errno)                           \
  F(error)                           \
  F(fetch_lengths)                   \
  F(fetch_row)                       \
  F(field_count)                     \
  F(free_result)                     \
  F(get_ssl_cipher)                  \
  F(get_server_info) F(init) F(net_read_packet) F(options) F(real_connect) F(real_query) F(sqlstate) F(use_result)

// The members have the names of the functions.
struct MariadbLibrary {
  absl::Status status;  // call the functions only if it is OK
  std::string plugins;  // their folder; empty: the library chooses
  // NOLINTNEXTLINE: `name` is declared
#define TERRANE_MARIADB_MEMBER(name) decltype(&::mysql_##name) mysql_##name = nullptr;
  TERRANE_MARIADB_FUNCTIONS(TERRANE_MARIADB_MEMBER)
#undef TERRANE_MARIADB_MEMBER
};

const MariadbLibrary& Mariadb();

}  // namespace terrane::cutover
