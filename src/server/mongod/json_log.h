// The log in mongod's form, a JSON object on each line. Tools parse it, and wait for certain lines.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace terrane::server::mongod {

// These messages get MongoDB's ids.
inline constexpr std::string_view kReadyMessage = "Waiting for connections";
inline constexpr std::string_view kPrimaryMessage = "Transition to primary complete; database writes are now permitted";

struct LogPlace {
  std::string path;  // empty: standard output
  bool appends = false;
  bool reopens = false;  // a rotation renames nothing
  bool syslog = false;
};

// Call it before anything is logged.
absl::Status UseJsonLog(const LogPlace& place);

}  // namespace terrane::server::mongod
