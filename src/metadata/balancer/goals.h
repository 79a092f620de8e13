// The passes of the planner. Each adds steps to the ledger. Private to src/metadata/balancer.
#pragma once

#include "metadata/balancer/ledger.h"

namespace terrane::balancer {

// required_moves.cc. With kDrains, the first two look only at what a drain needs.
void UniteDatabases(Ledger& ledger, Scope scope);
void FollowZones(Ledger& ledger, Scope scope);
void Drain(Ledger& ledger);
void RelieveDisks(Ledger& ledger);

// leveling.cc: shares, load and bytes.
void Level(Ledger& ledger);

// spreading.cc. The first is for databases that are too much for any shard, so that Level does not move them in vain. The
// second is for those that Level has left together on one shard.
void SpreadLargeDatabases(Ledger& ledger);
void SpreadCrowdedDatabases(Ledger& ledger);
// Spreads the largest collections of a database until at most `rest` bytes stay whole. False: that is not possible.
bool SpreadDownTo(Ledger& ledger, const Unit& database, int64_t rest, Goal goal);

// unspreading.cc. At most one, because only one collection is resharded at a time.
void ReviseSpreads(Ledger& ledger);
// Whether the shards can take equal parts of a resharded collection.
bool HasRoomForCopy(const Ledger& ledger, int64_t bytes);

// chunk_sizes.cc
void SplitLargeChunks(Ledger& ledger);
void MergeSmallChunks(Ledger& ledger);

}  // namespace terrane::balancer
