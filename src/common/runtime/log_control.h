// Changes the log of a running process (logging.h). Thread-safe.
#pragma once

#include "absl/status/status.h"

namespace terrane {

// False returns to the level of StartLogging, or to info if that was debug.
void SetDebugLogging(bool on);

// Begins a new file, and keeps the present one like a full one, unless another program has moved it away. Does nothing if
// the log goes to no file. Blocks.
absl::Status RotateLog();

}  // namespace terrane
