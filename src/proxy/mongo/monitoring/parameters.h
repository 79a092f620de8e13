// MongoDB's server parameters. They belong to one process, and begin anew when it restarts.
#pragma once

#include <string_view>

#include "absl/status/status.h"

namespace terrane::mongo {

struct Shared;

// For --setParameter NAME=TEXT. kNotFound: there is no such parameter. Other errors: Terrane cannot obey the value.
absl::Status SetParameterAtStart(Shared& shared, std::string_view name, std::string_view text);

}  // namespace terrane::mongo
