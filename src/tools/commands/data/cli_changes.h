// What the commands that read a change stream share.
#pragma once

#include <string>

#include "terrane/v1/changes.pb.h"
#include "tools/cli_command.h"

namespace terrane::tools {

struct ChangeOptions {
  std::string scope, pipeline, since;
  bool full_document = false, until_now = false, relaxed = false, canonical = false;
  bool pre_images = false, expanded = false, each_write = false, look_up = false;

  bool IsCanonical() const { return canonical && !relaxed; }
};

absl::StatusOr<v1::ReadChangesRequest> FirstChangeRequest(const ChangeOptions& options);

// Prints a note if the scope names a collection that does not exist, because the name may be misspelled.
void NoteMissingCollection(Cli& cli, client::Client& client, const std::string& scope);

// Waits while the cluster is unavailable, and says why. An endless stream waits without limit, unless --deadline is given.
// kCancelled: Ctrl-C.
absl::StatusOr<v1::ReadChangesResponse> AwaitChanges(Cli& cli, client::Client& client,
                                                     const v1::ReadChangesRequest& request, bool is_endless);

// The `complete_time` at which the command ends. Only with --until-now does a stream reach it.
absl::StatusOr<uint64_t> EndOfChanges(Cli& cli, client::Client& client, const ChangeOptions& options);

}  // namespace terrane::tools
