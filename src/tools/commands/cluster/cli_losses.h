// What the commands share that go on without a dead shard (docs/operations/disasters.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/cli_command.h"

namespace terrane::tools {

// Adds --report.
void AddLossReport(Command& command, std::string* report);

// Lets the old copies of these reversible moves take over. nullopt: the new shard answers, and nothing was changed.
absl::StatusOr<std::optional<int>> ForceRollback(Cli& cli, client::Client& client, const std::vector<uint64_t>& moves,
                                                 const std::string& report);

// For a shard that was removed: checks and opens the chunks for which old copies have taken over.
absl::Status OpenOldCopies(Cli& cli, client::Client& client, const std::string& shard, const std::string& report);

// Lets the local cluster of --dir forget the processes of a removed shard.
absl::Status ForgetLocalShard(const Cli& cli, const std::string& shard);

}  // namespace terrane::tools
