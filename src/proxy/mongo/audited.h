// The lines in the audit log for commands that the proxy carries out by itself. CallAdmin writes those of all others.
#pragma once

#include "cluster/access/audit_log.h"
#include "proxy/mongo/command.h"

namespace terrane::mongo {

// Write the result with EndAudited.
access::AuditLog::Command BeginAudited(const Command& command, access::Effect effect);
// Returns the result.
absl::Status EndAudited(const Command& command, access::AuditLog::Command audited, absl::Status result);

// For the table of commands.
template <Task (*function)(Command&), access::Effect effect = access::Effect::kOnce>
Task Audited(Command& command) {
  access::AuditLog::Command audited = BeginAudited(command, effect);
  absl::Status result = co_await function(command);
  co_return EndAudited(command, std::move(audited), std::move(result));
}

}  // namespace terrane::mongo
