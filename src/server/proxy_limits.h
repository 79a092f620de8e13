// Settings and parts of a proxy that do not depend on whether it has a process of its own.
#pragma once

#include "cluster/access/guard.h"
#include "common/runtime/command_line.h"
#include "common/runtime/machine_memory.h"
#include "proxy/console/console.h"
#include "proxy/server/server.h"
#include "server/server_main.h"

namespace terrane::server {

inline void DefineProxyLimits(CommandLine* line, proxy::ProxyServerOptions* options) {
  line->Add("default-deadline", &options->default_deadline, "For requests without a deadline");
  line->Add("max-hold", &options->max_hold, "How long a request waits for a chunk that is being switched");
  line->Add("max-held-requests", &options->max_held_requests, 0, INT64_MAX,
            "How many requests may wait for such chunks");
  line->AddBytes("max-held-bytes", &options->max_held_bytes, "How many bytes these requests may have");
  line->AddBytes("max-pipeline-bytes", &options->max_pipeline_bytes,
                 "Memory for all running pipelines and sorts together");
  line->AddBytes("max-spill-bytes", &options->max_spill_bytes, "Temporary files of all pipelines together; 0: none");
  line->AddBytes("max-transaction-bytes", &options->max_transaction_bytes, "Memory for all open transactions together");
  // --help shows the usual values, and settings replace these.
  for (int64_t* budget : {&options->max_held_bytes, &options->max_transaction_bytes})
    *budget = ScaledBudget(*budget, int64_t{48} << 20);
  options->max_pipeline_bytes = ScaledBudget(options->max_pipeline_bytes, int64_t{128} << 20);  // one largest pipeline
  access::RequestLimits& limits = options->limits;
  line->Add("max-requests", &limits.max_requests, 0, INT64_MAX,
            "How many requests for documents may run at once; more are refused as overload. 0: no limit");
  line->Add("max-requests-per-user", &limits.max_requests_per_user, 0, INT64_MAX,
            "The same for each user; 0: no limit");
  line->Add("max-request-time", &limits.max_request_time,
            "Requests for documents are cancelled after this time; 0ms: never");
  line->Add("max-queue-time", &limits.max_queue_time,
            "While requests keep waiting this long for a CPU, the surplus is refused as overload; 0ms: never");
  line->Add("slow-request", &limits.slow_request, "Requests that take longer are logged; 0ms: none");
  const auto take_audit_log = [options](const std::string& file) {
    options->audit_log = file;
    return std::string();
  };
  line->Add("audit-log", "DIR/audit.log", take_audit_log,
            "File for administrative commands and refused logins, or off");
  line->Add("audit-logins", &options->audited.logins, "The audit log also records the logins that succeed");
  line->Add("audit-access", &options->audited.places,
            "It also records each request for these documents, such as shop.orders,bank or *");
}

// Call it after the settings are read.
inline void CompleteProxyOptions(CommonSettings* common, proxy::ProxyServerOptions* options) {
  common->AllowLoginsWithoutCertificate();
  options->needs_certificate_or_login = common->needs_certificate_or_login;
  if (options->audit_log.empty()) options->audit_log = std::filesystem::path(common->directory) / "audit.log";
  if (options->audit_log == "off") options->audit_log.clear();
}

// Adds what each process with a proxy has.
inline RunningServer WithProxy(proxy::ProxyServer* proxy, RunningServer server) {
  server.readiness.emplace_back([proxy] { return proxy->Ready(); });
  server.before_stop.emplace_back([proxy](MonotonicTime until) { proxy->AwaitRequests(until); });
  server.console = console::MakeConsole(proxy->entrance());
  server.has_users = [guard = proxy->entrance().guard] { return guard->users().IsClosed(); };
  server.interrupt = [proxy] { proxy->Interrupt(); };
  return server;
}

}  // namespace terrane::server
