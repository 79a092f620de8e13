// For the commands that begin a resharding.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "tools/cli_command.h"

namespace terrane::tools {

// Shows the resharding until it has ended or is stopped. Returns the exit code, which is 0 if it has switched.
absl::StatusOr<int> AwaitResharding(Cli& cli, client::Client& client, const std::string& name,
                                    const v1::Resharding& begun);

}  // namespace terrane::tools
