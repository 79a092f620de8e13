// Connects an import with its shard.
#pragma once

#include "migration/transfer/import_manager.h"
#include "net/rpc/channel.h"
#include "shard/core.h"

namespace terrane::shard {

// Options of an ImportManager for this replica: its store, ownership and log, and sources that it reads through `pool`.
// The caller adds the functions that need the shard's other replicas (`host.hold`, `host.peers`). `core` and `pool`
// must outlive the result.
ImportManager::Options ImportOptions(const Core* core, rpc::ChannelPool* pool);

// What else than slow requests makes the moves of this replica slow down.
Pacer::Health HealthOf(const Core& core);

}  // namespace terrane::shard
