// Where each shard of the old collection continues its pass over retry records or documents. Pure.
//
// ReshardingProgress has two forms. At the beginning of a pass, and always below feature level 12, `chunk` and `resume`
// are one place for all shards. Otherwise `chunk` is a mark, and `resume` is a serialized ReshardPlaces.
#pragma once

#include "absl/status/statusor.h"
#include "metadata/state/chunk_table.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::metadata {

// `chunks`: of the old collection.
absl::StatusOr<v1::ReshardPlaces> PlacesOfCopy(const v1::ReshardingProgress& progress, const ChunkTable& chunks);

// Without a place, the pass has ended, and the next one stands at its beginning.
void SetPlacesOfCopy(const v1::ReshardPlaces& places, v1::ReshardingProgress* progress);

}  // namespace terrane::metadata
