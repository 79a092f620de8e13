// Builds indexes and waits for them. Indexes that are created in quick succession share one pass over the documents, so
// create all of them before waiting for any. Both functions block.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "client/client.h"

namespace terrane::client {

// Gets the first index that is still being built. Its error ends the wait, but not the build. May be null.
using BuildWatcher = std::function<absl::Status(const v1::IndexInfo&)>;

// Waits until no index of the collection is being built. Returns those that have failed.
absl::StatusOr<std::vector<v1::Index>> AwaitIndexBuilds(Client& client, const std::string& collection,
                                                        const CallOptions& call, const BuildWatcher& watcher);

// Creates an index without options for each key, which is BSON or JSON. kFailedPrecondition: one has failed.
absl::Status BuildPlainIndexes(Client& client, const std::string& collection, const std::vector<std::string>& keys,
                               const BuildWatcher& watcher = nullptr);

}  // namespace terrane::client
