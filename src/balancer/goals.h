// The passes of the planner. Each adds steps to the ledger. Private to src/balancer.
#pragma once

#include "balancer/ledger.h"

namespace terrane::balancer {

// required_moves.cc. With kDrains, the first two look only at what a drain needs.
void UniteDatabases(Ledger& ledger, Scope scope);
void FollowZones(Ledger& ledger, Scope scope);
void Drain(Ledger& ledger);
void RelieveDisks(Ledger& ledger);

// leveling.cc: load and bytes.
void Level(Ledger& ledger);

// chunk_sizes.cc
void SplitLargeChunks(Ledger& ledger);
void MergeSmallChunks(Ledger& ledger);

}  // namespace terrane::balancer
