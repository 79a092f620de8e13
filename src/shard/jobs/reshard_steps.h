// What the leader of a shard does for the calls of a resharding. All functions block.
#pragma once

#include "shard/core.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

absl::Status ReadRekeyed(const Core& core, const terrane::v1::ReadRekeyedRequest& request,
                         terrane::v1::RekeyedPage* page);

// kInvalidArgument: two documents have come to the same place.
absl::Status RunReshardStep(const Core& core, const terrane::v1::ReshardStep& step, terrane::v1::ReshardAnswer* answer);

// Logs the entries of another shard in their order. Has the errors of RunReshardStep.
absl::Status StoreRekeyed(const Core& core, const CallState& call, const terrane::v1::StoreRekeyedRequest& request);

}  // namespace terrane::shard
