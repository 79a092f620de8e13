// How many copies the cluster wants of its data. A shard with fewer voters is incomplete, and gets chunks only by hand.
// Pure.
#pragma once

#include <string>
#include <vector>

#include "metadata/state/state.h"

namespace terrane::metadata {

int VotersOf(const v1::Shard& shard);

// The setting cluster.copies. Without it, the fewest copies that any chunk has; without chunks, the most that a shard offers.
int WantedCopies(const State& state);

// The complete shards that do not drain, except `without`. If there are none, those with the most voters.
std::vector<std::string> ShardsThatTakeChunks(const State& state, const std::string& without = "");

// A sentence for each incomplete shard, and one if the shards differ and the operator has not chosen.
std::vector<std::string> WarningsAboutCopies(const State& state);

}  // namespace terrane::metadata
