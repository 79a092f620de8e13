// The commands of MongoDB 7 and 8 that Terrane lacks, and what to do instead. Pure.
#pragma once

#include <string_view>

#include "absl/status/status.h"

namespace terrane::mongo {

// For a name that the table of commands does not have. CommandNotFound: MongoDB does not have it either.
absl::Status RefusalOfCommand(std::string_view name);

}  // namespace terrane::mongo
