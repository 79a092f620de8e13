// The decisions of a resharding that need no shard. Pure.
#pragma once

#include <chrono>
#include <map>
#include <string>
#include <vector>

#include "metadata/state/chunk_table.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::metadata {

// The entries that bring the changes into these chunks, by shard. Changes of one key keep their order. Each entry has about
// `entry_bytes`, because all requests of a shard wait while it applies one.
std::map<std::string, std::vector<v1::ReshardEntry>> FillEntries(const ChunkTable& chunks,
                                                                 std::vector<v1::Change> changes, size_t entry_bytes);

// The keys that divide a sample into at most so many equal parts.
std::vector<std::string> SplitPointsOfSample(std::vector<std::string> keys, int chunks);

// Whether to switch after a round that has brought all changes. The pause will be about as long as the next round.
bool IsTimeToSwitch(std::chrono::nanoseconds round, std::chrono::nanoseconds round_before,
                    std::chrono::milliseconds max_pause);

// How long to wait before this attempt of the switch, so that failing ones do not hold requests all the time.
std::chrono::milliseconds RestBeforeAttempt(uint32_t attempt);

}  // namespace terrane::metadata
