// What `terrane job` shares with the commands that begin a job.
#pragma once

#include <functional>
#include <string>

#include "terrane/v1/jobs.pb.h"
#include "tools/cli_command.h"

namespace terrane::tools {

void PrintJob(Cli& cli, const v1::JobInfo& job);

// Shows the progress of a job until it has ended, or `is_over` says that it has the state that the command waits for.
absl::StatusOr<v1::JobInfo> AwaitJob(Cli& cli, client::Client& client, const std::string& id, const Wait& wait,
                                     const std::function<bool(const v1::JobInfo&)>& is_over);

// Shows a job until it has ended, its window is open, or its backup has a base. The exit code is 1 unless it has done its work.
absl::StatusOr<int> WatchJob(Cli& cli, client::Client& client, const std::string& id, const Wait& wait);

}  // namespace terrane::tools
