// Joins the shards' view of the collections with a copy of the metadata, which may be a few seconds old. Pure. A collection
// with documents is dropped only if a drop or a switch to another shard key is proven.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "metadata/rebuild/owners.h"
#include "metadata/rebuild/rebuild_plan.h"

namespace terrane::metadata {

struct FoundCollection {
  v1::Collection record;  // READY or DROPPING, without a resharding
  std::vector<ChosenOwner> parts;
};

// By id. The parts point into `facts`. Adds to `notes` what an operator should know.
std::map<uint32_t, FoundCollection> FindCollections(const RebuildFacts& facts, std::vector<std::string>* notes);

}  // namespace terrane::metadata
