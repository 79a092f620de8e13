// The last part of the demonstration: an application that knows nothing of shards grows from one to three.
#pragma once

#include <atomic>

#include "absl/status/statusor.h"
#include "demo.h"
#include "screen.h"
#include "traffic.h"

namespace terrane::demo {

// Uses a cluster of its own. Adds its findings to the report, and what its clients saw to `problems`.
absl::Status RunGrowth(const DemoOptions& options, const std::atomic<bool>& cancelled, Screen* screen,
                       TrafficProblems* problems, Report* report);

}  // namespace terrane::demo
