// Creates the collections and indexes that the documents go into. Every call may be repeated.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "client/client.h"
#include "tools/cutover/record.h"
#include "tools/cutover/source_link.h"
#include "tools/relational/model.h"

namespace terrane::cutover {

// The ids of those of the model's collections that exist. kFailedPrecondition: one has a shard key outside of `_id`.
absl::StatusOr<std::map<std::string, int64_t>> CollectionIds(client::Client& terrane, const relational::Model& model);

// Starts the builds that are missing, and returns whether all are ready. `tell` hears of each index that Terrane cannot
// have. kAlreadyExists: a build has failed, and its index was dropped.
absl::StatusOr<bool> EnsureIndexes(client::Client& terrane, const std::string& collection,
                                   const std::vector<relational::WantedIndex>& indexes, const Tell& tell);

}  // namespace terrane::cutover
