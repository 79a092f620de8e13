// Finds the chunks in which the replicas of a shard differ, by their running digests at one log position. Pure.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "migration/ownership/ownership.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Owned or fenced. A move verifies the chunks that it imports.
bool IsServed(const OwnedChunk& chunk);
// Such as: shop.orders [{"k": 10}, +inf)
std::string ChunkText(const OwnedChunk& chunk);

// The served chunks, and their sum.
terrane::v1::RunningDigests RunningDigestsOf(const Ownership& ownership);

struct Divergence {
  terrane::v1::RunningDigests::Chunk chunk;  // as one of the replicas has it
  std::vector<std::set<ReplicaId>> groups;   // of replicas that agree; the largest first
};
// A chunk that a replica lacks differs too.
std::vector<Divergence> FindDivergences(const std::map<ReplicaId, terrane::v1::RunningDigests>& replicas);

// For an operator. `ownership` has the names of the chunks. Empty if there are no divergences.
std::string DivergenceText(const std::vector<Divergence>& divergences, const Ownership& ownership);

}  // namespace terrane::shard
