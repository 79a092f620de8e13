// Gives the chunks whose owner is gone to their heirs (docs/internals/disasters.md). All but a wait follows from the stored
// state, so a new leader continues where the last one was.
#pragma once

#include <cstdint>
#include <map>

#include "absl/status/status.h"
#include "common/base/clock.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

class Node;

// One thread uses it, on the leader.
class LostChunks {
 public:
  explicit LostChunks(Node* node) : node_(*node) {}

  // Takes the next step for each one. Blocks. Returns whether one of them needs another round soon.
  bool Round();

 private:
  // OK also if the chunk must wait.
  absl::Status Step(v1::LostChunk lost);
  // Both set `prepared` when they are done.
  absl::Status CreateOnHeir(const v1::Collection& collection, const v1::Chunk& chunk, v1::LostChunk* lost);
  absl::Status TakeBack(const v1::Chunk& chunk, v1::LostChunk* lost);
  absl::Status Commit(v1::MetadataCommand command);

  Node& node_;
  std::map<uint64_t, MonotonicTime> leases_end_;  // by the id of the lost chunk
};

}  // namespace terrane::metadata
