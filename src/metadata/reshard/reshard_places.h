// Where each shard of the old collection continues its pass over retry records or documents. Pure.
//
// At the beginning of a pass, and always below feature level 12, `chunk` and `resume` are one place for all shards.
#pragma once

#include "metadata/state/chunk_table.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

// `chunks`: of the old collection.
v1::ReshardPlaces PlacesOfCopy(const v1::ReshardingProgress& progress, const ChunkTable& chunks);

// Without a place, the pass has ended, and the next one stands at its beginning.
void SetPlacesOfCopy(const v1::ReshardPlaces& places, v1::ReshardingProgress* progress);

}  // namespace terrane::metadata
