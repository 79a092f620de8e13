#include "metadata/reshard/reshard_places.h"

#include <set>
#include <string>

#include "common/status.h"

namespace terrane::metadata {
namespace {

// No encoded key looks like this.
constexpr char kMarkOfPlaces[] = "\xff\xff a place for each shard";

}  // namespace

absl::StatusOr<v1::ReshardPlaces> PlacesOfCopy(const v1::ReshardingProgress& progress, const ChunkTable& chunks) {
  v1::ReshardPlaces places;
  if (progress.chunk() == kMarkOfPlaces) {
    if (!places.ParseFromString(progress.resume())) return DataLoss("the progress of the resharding cannot be read");
    return places;
  }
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
  progress->set_chunk(places.places().empty() ? "" : kMarkOfPlaces);
  progress->set_resume(places.SerializeAsString());
  if (places.places().empty()) progress->set_has_retries(true);
}

}  // namespace terrane::metadata
