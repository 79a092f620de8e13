// Settings of a proxy that do not depend on whether it has a process of its own.
#pragma once

#include "common/command_line.h"
#include "proxy/server.h"

namespace terrane::server {

inline void DefineProxyLimits(CommandLine* line, proxy::ProxyServerOptions* options) {
  line->Add("default-deadline", &options->default_deadline, "For requests without a deadline");
  line->Add("max-hold", &options->max_hold, "How long a request waits for a chunk that is being switched");
  line->Add("max-held-requests", &options->max_held_requests, 0, INT64_MAX,
            "How many requests may wait for such chunks");
  line->AddBytes("max-held-bytes", &options->max_held_bytes, "How many bytes these requests may have");
  line->AddBytes("max-pipeline-bytes", &options->max_pipeline_bytes,
                 "Memory for all running pipelines and sorts together");
  line->AddBytes("max-transaction-bytes", &options->max_transaction_bytes, "Memory for all open transactions together");
}

}  // namespace terrane::server
