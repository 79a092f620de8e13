// The chunks on their way to a shard whose old versions it can copy ahead.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/limits/feature_level.h"
#include "migration/ownership/ownership.h"
#include "shard/history/arrivals.h"

namespace terrane::shard {

inline std::vector<Arrivals::Import> ImportsOf(const Ownership& ownership, const std::string& shard,
                                               uint32_t feature_level) {
  std::vector<Arrivals::Import> imports;
  if (feature_level < kVersion03Level) return imports;
  for (const OwnedChunk* const chunk : ownership.All()) {
    if (chunk->state != ChunkState::kImporting || !chunk->import || chunk->import->source == shard) continue;
    imports.push_back({chunk->collection,
                       chunk->range,
                       chunk->copy,
                       {chunk->import->source, chunk->import->source_copy, Position(0), /*answers_ahead=*/true}});
  }
  return imports;
}

}  // namespace terrane::shard
