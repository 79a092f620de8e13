// What the metadata leader does in each stage of a resharding. It works in rounds. In each, all shards of the old
// chunks send documents to the shards of the new ones, and answer how far they have come.
//
// A step may stop anywhere and run again, also on another leader. Shards refuse the late entries of an earlier step, and
// progress is stored only after all its entries are applied.
#pragma once

#include <cstdint>

#include "absl/status/status.h"
#include "metadata/reshard/reshard_calls.h"

namespace terrane::metadata {

struct ReshardOutcome {
  uint64_t id = 0;      // of the resharding; 0: there was nothing to do
  absl::Status status;  // why it waits
};

// Does the next step. Blocks, usually for less than a second.
ReshardOutcome RunReshardStage(ReshardCalls* calls, CollectionId collection);

}  // namespace terrane::metadata
