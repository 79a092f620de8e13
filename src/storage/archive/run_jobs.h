// Runs the parts of a backup or a restore side by side.
#pragma once

#include <cstddef>
#include <functional>

#include "absl/status/status.h"

namespace terrane::archive {

// Runs work(0) to work(jobs - 1) on up to `threads` threads. Begins no more jobs after an error, and returns the first one.
absl::Status RunJobs(size_t jobs, size_t threads, const std::function<absl::Status(size_t)>& work);

}  // namespace terrane::archive
