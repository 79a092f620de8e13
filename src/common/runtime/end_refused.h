// Ends a running process as a refused start does, for a reason that was found later.
#pragma once

#include <string_view>

#include "absl/status/status.h"

namespace terrane {

// Writes the reason to the log and to standard error. The exit code is that of ExitCodeFor.
[[noreturn]] void EndRefused(std::string_view component, std::string_view what, const absl::Status& why);

}  // namespace terrane
