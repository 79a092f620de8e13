// The metrics that every process has, with the names that Prometheus's own libraries give them.
#pragma once

#include <string_view>

#include "common/runtime/metrics.h"

namespace terrane::server {

// Reads /proc.
void WriteProcessMetrics(std::string_view program, metrics::Page* page);

}  // namespace terrane::server
