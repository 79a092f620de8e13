// Lets a replica start again from its peers when its directory is lost or its log is damaged, and the group continues
// without it. If only the store cannot be opened, log and vote stay (replication/state_mark.h). A failing disk is not
// damage; it ends the process.
//
// The old data is set aside as data/raft.damaged and data/store.damaged; only the latest is kept. The server then
// starts again in the same process and on the same address, with an empty directory and without a vote (docs/internals/raft.md,
// "Members and their directories"). A shard with one replica has no peers to start from, so it refuses to start, or its
// process ends.
#pragma once

#include <filesystem>
#include <functional>
#include <memory>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "shard/server/server.h"

namespace terrane::shard {

// Starts a server. `options.on_rejoin` is set.
using StartServer = std::function<absl::StatusOr<std::unique_ptr<ShardServer>>(ShardServerOptions options)>;

// Starts the server of a replica whose group may grow or shrink. Returns the errors of ShardServer::Start. But if the
// directory is damaged (kDataLoss) and there is another voter, it starts again from its peers. If a later new start
// fails, the process ends with the exit code of a refused start.
absl::StatusOr<std::unique_ptr<ShardServer>> StartRejoining(ShardServerOptions options, StartServer start);

// Moves log and store aside and removes what was set aside before. Durable on return.
absl::Status SetAside(const std::filesystem::path& directory);

}  // namespace terrane::shard
