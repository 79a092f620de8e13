// Finds the time zone of a MySQL server. With the usual setting SYSTEM, the server gives no name for it.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "tools/cutover/mysql/connection.h"

namespace terrane::cutover {

struct ServerZone {
  std::string name;  // for relational::ParseTimeZone
  std::string note;  // for the user, if the name is a guess
};

absl::StatusOr<ServerZone> FindServerZone(Connection& mysql);

}  // namespace terrane::cutover
