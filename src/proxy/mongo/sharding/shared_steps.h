// Moves and reshardings of command.collection. Each ends when the cluster has carried it out.
#pragma once

#include <string>
#include <string_view>

#include "proxy/mongo/command.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::mongo {

// Fails unless the move ends as `aborts` says. Afterwards its chunk is free for the next one.
Task AwaitMove(Command& command, uint64_t id, bool aborts = false);
// Moves the chunk with this encoded key, which pins it. `id` stays as it is if the chunk is there already.
Task MoveChunkTo(Command& command, CollectionId collection, const std::string& key, std::string_view to, uint64_t* id);
// Adds that move to the answer.
void TellOfMove(Command& command, uint64_t id);
Task SetPin(Command& command, const std::string& key, bool pinned);

// Fills in the name.
Task RunResharding(Command& command, v1::ReshardRequest& request);
Task CancelResharding(Command& command);

}  // namespace terrane::mongo
