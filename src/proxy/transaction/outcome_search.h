// Finds the outcome of a session's transaction by its id alone.
//
// The outcome is a retry record on some shard. So the proxy asks all shards, in rounds:
//   1. A shard first logs that it refuses the commit from now on. Then it searches its copies, also the dropped ones.
//   2. If one shard has the commit, that is the answer. The others need not answer.
//   3. A move may take the record to a shard that has searched already, from one that has not. So "aborted" needs two rounds
//      between which no shard has lost a chunk. A shard that had the record between them has found it in the second.
//   4. Then the proxy asks the metadata service whether those were all shards. One that is added later gets no commit of
//      this transaction (commit_run.cc).
#pragma once

#include <cstdint>
#include <functional>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "net/frames/call.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::proxy {

struct StatementEnvironment;

// Returns the outcome as SettleOutcome does. `time` is that of the snapshot, or 0. `call` must live until `then` is called.
// An error has the reason OUTCOME_UNKNOWN or OUTCOME_FORGOTTEN, unless it AwaitsUpgrade.
void SearchOutcome(const StatementEnvironment& environment, const frames::Call& call, const v1::RetryId& transaction,
                   uint64_t time, MonotonicTime deadline, std::function<void(absl::StatusOr<v1::RetryRecord>)> then);
// Whether SearchOutcome has failed because the cluster is below feature level 21.
bool AwaitsUpgrade(const absl::Status& status);

// A token names the one shard that is enough. If that cannot tell, this searches all.
void RecoverOutcome(const StatementEnvironment& environment, const frames::Call& call, const v1::RecoveryToken& token,
                    std::function<void(absl::StatusOr<v1::RetryRecord>)> then);

}  // namespace terrane::proxy
