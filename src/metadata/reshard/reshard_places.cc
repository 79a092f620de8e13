#include "metadata/reshard/reshard_places.h"

#include <set>
#include <string>

namespace terrane::metadata {

v1::ReshardPlaces PlacesOfCopy(const v1::ReshardingProgress& progress, const ChunkTable& chunks) {
  v1::ReshardPlaces places = progress.places();
  if (!places.places().empty()) return places;
  std::set<std::string> shards;
  for (const auto& [min, chunk] : chunks) {
    if (min < progress.chunk() || !shards.insert(chunk.shard()).second) continue;
    v1::ReshardPlaces::Place& place = *places.add_places();
    place.set_shard(chunk.shard());
    place.set_chunk(min);
    if (min == progress.chunk()) place.set_resume(progress.resume());
  }
  return places;
}

void SetPlacesOfCopy(const v1::ReshardPlaces& places, v1::ReshardingProgress* progress) {
  progress->clear_chunk();
  progress->clear_resume();
  *progress->mutable_places() = places;
  if (places.places().empty()) progress->set_has_retries(true);
}

}  // namespace terrane::metadata
