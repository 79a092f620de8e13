// How this proxy's requests travel to the shards, for `terrane status`.
#pragma once

#include "net/frames/clients.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::proxy {

// Adds it for the leader of each shard in `status`. Blocks until the loops have answered, so not for a loop.
void AddTransports(const frames::Clients& frames, v1::StatusResponse* status);

}  // namespace terrane::proxy
