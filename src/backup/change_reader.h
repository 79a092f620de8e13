// Reads a change stream page by page. This is the only place in the tools that repeats Changes.Read.
#pragma once

#include <functional>

#include "client/client.h"
#include "terrane/v1/changes.pb.h"

namespace terrane::tools {

// How a reader waits for a cluster that is unavailable.
struct ChangeWaiting {
  bool is_endless = false;                          // the deadline limits each call, but not the waiting
  std::function<void(const absl::Status&)> tell{};  // gets the cause when the waiting begins
};

// Repeats the call while the cluster is unavailable, until `call.deadline` has passed or `call.cancelled` says so. Blocks.
absl::StatusOr<v1::ReadChangesResponse> ReadPageOfChanges(client::Client& client, const v1::ReadChangesRequest& request,
                                                          client::CallOptions call, const ChangeWaiting& waiting = {});

}  // namespace terrane::tools
