// What a process asks its log before it stops on purpose, and what others ask before they stop.
#pragma once

#include <chrono>
#include <optional>

#include "absl/status/status.h"
#include "raft/replication/replicated_log.h"

namespace terrane::replication {

// Returns the new leader; nullopt if no other replica leads within `limit`.
std::optional<ReplicaId> AwaitOtherLeader(const ReplicatedLog& log, std::chrono::milliseconds limit);

// Transfers the leadership, if another voter can lead. Blocks until that is done, for at most half a second.
void HandOn(ReplicatedLog& log);

// kUnavailable: within the last seconds, this replica has not had all that its leader has committed, or its disk hangs.
absl::Status CheckUpToDate(const ReplicatedLog& log);

}  // namespace terrane::replication
