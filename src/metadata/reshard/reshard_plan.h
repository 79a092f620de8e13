// The decisions of a resharding that need no shard. Pure.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "migration/limits.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::metadata {

// The pace of each shard that sends. Together they keep to the limits of moves, if the documents spread evenly.
v1::MovePace PaceOfSenders(const migration::Limits& limits, size_t senders, size_t receivers);

// The step that builds the indexes of a new chunk. `last` gives them their true definitions afterwards.
//
// None is unique meanwhile. The new chunks hold documents of different moments, so two may have a value that the old
// collection has passed from one to the other. The digests at the switch prove that both collections have the same
// documents, and so that the values are unique. That does not hold for `_id_` if the collection `gains_collated_ids`.
v1::SetIndexesStep BuildStepBefore(v1::SetIndexesStep last, bool gains_collated_ids = false);

// kInvalidArgument, with the cause, if an index has failed that the old collection has.
absl::Status CheckNoBuildFailed(const std::string& shard, const v1::IndexesStatus& status);

// The keys that divide a sample into at most so many equal parts.
std::vector<std::string> SplitPointsOfSample(std::vector<std::string> keys, int chunks);

// Whether to switch after a round that has brought all changes. The pause will be about as long as the next round.
bool IsTimeToSwitch(std::chrono::nanoseconds round, std::chrono::nanoseconds round_before,
                    std::chrono::milliseconds max_pause);

inline constexpr char kTransactionWaitSetting[] = "resharding.transaction_wait_seconds";
// Longer than a transaction may stay open.
inline constexpr std::chrono::seconds kUsualTransactionWait(75);
// Whether this attempt of the switch gives way to open transactions. `setting` is "" for the default.
bool SparesTransactions(uint32_t attempt, const std::string& setting);

// How long to wait before this attempt of the switch, so that failing ones do not hold requests all the time.
std::chrono::milliseconds RestBeforeAttempt(uint32_t attempt);

}  // namespace terrane::metadata
