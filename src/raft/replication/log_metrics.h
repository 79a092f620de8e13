// The metrics of a replica of any group.
#pragma once

#include <string_view>

#include "common/runtime/metrics.h"
#include "raft/replication/replicated_log.h"

namespace terrane::replication {

void WriteLogMetrics(const ReplicatedLog& log, std::string_view group, metrics::Page* page);

}  // namespace terrane::replication
