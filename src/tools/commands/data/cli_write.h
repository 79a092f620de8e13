// Shared by the commands that write documents: one RetryId per command, and the messages when its outcome is unknown.
// Included by cli*.cc only.
#pragma once

#include <string>

#include "tools/cli_command.h"

namespace terrane::tools {

struct WriteArguments {
  std::string collection, filter, document, durable, retry_id, resume;
  bool multi = false, upsert = false, first_use = false;
  std::string returned, projection, sort;  // --return: "before" or "after"; empty: the document is not printed
  bool canonical = false;
};

// Adds --durable and --retry-id.
void AddWriteOptions(Command& command, WriteArguments& arguments);
// Adds only --retry-id.
void AddRetryOption(Command& command, WriteArguments& arguments);

// Returns the options for all calls of this command. The calls end when the command is interrupted, so there must be an
// InterruptWatch.
absl::StatusOr<client::CallOptions> WriteCall(const Cli& cli, const WriteArguments& arguments);

// Adds `update`, `replace` and `delete`. The other commands are in cli_documents.cc.
void AddChangeCommands(Command& root, Cli& cli);

// Changes one document and prints it (--return). `filter` is BSON.
absl::StatusOr<int> RunReturning(Cli& cli, const WriteArguments& arguments, const std::string& filter,
                                 const client::DocumentChange& change);
// Adds --return and the options that need it.
void AddReturnOptions(Command& command, WriteArguments& arguments, bool deletes);
// kInvalidArgument: one of those options was given without --return.
absl::Status CheckReturn(const WriteArguments& arguments);

// Run `update --multi` and `delete --multi`, and show progress. `filter` and `update` are BSON.
absl::StatusOr<int> RunUpdateMany(Cli& cli, const WriteArguments& arguments, const std::string& filter,
                                  const std::string& update);
absl::StatusOr<int> RunDeleteMany(Cli& cli, const WriteArguments& arguments, const std::string& filter);
// Print the results, also of the commands without --multi.
int PrintUpdated(const Cli& cli, const client::UpdateResult& result);
int PrintDeleted(const Cli& cli, int64_t deleted);

// Ends a command whose write failed. If the write may have happened, prints a command that repeats it safely. Explains
// and returns other errors.
absl::StatusOr<int> WriteFailed(Cli& cli, client::Client& client, const absl::Status& status,
                                const WriteArguments& arguments, const client::CallOptions& call);

}  // namespace terrane::tools
