// The calls to shards that end a transaction. Private to the files of transactions.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "proxy/statement.h"

namespace terrane::proxy {

using CommitCall = ShardCall<v1::ShardCommitRequest, v1::ShardCommitResponse>;

// For the owner of the primary document. Without a `caller`, the call continues when the client has gone.
std::shared_ptr<CommitCall> NewCommitCall(const StatementEnvironment& environment, const frames::Call* caller,
                                          v1::RecoveryToken token, MonotonicTime deadline,
                                          bool may_read_frozen = false);

absl::Status OutcomeIsUnknown(const absl::Status& why);

bool IsDropped(const StatementEnvironment& environment, uint32_t collection);

// Sends Resolve to all these shards at once, except to removed ones. `done` gets the first error.
void ResolveOnShards(const StatementEnvironment& environment, const std::vector<std::string>& shards,
                     const v1::ResolveEntry& resolve, MonotonicTime deadline, frames::Done done);

// Returns a stored outcome when all shards that it names have applied their parts. Otherwise a plain read after the commit
// could find an old document. The error is OUTCOME_UNKNOWN.
void ApplyOutcome(const StatementEnvironment& environment, v1::RetryRecord outcome, MonotonicTime deadline,
                  std::function<void(absl::StatusOr<v1::RetryRecord>)> then);

}  // namespace terrane::proxy
