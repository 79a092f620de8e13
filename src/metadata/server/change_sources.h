// Which shards a change stream must ask, and which names the collections had. Pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/status/statusor.h"
#include "metadata/state/state.h"
#include "terrane/v1/changes.pb.h"

namespace terrane::metadata {

// For the changes from the hybrid time `from` on. kOutOfRange: some of them were on a shard that is removed, or the names
// of that time are forgotten.
absl::StatusOr<v1::ChangeSourcesResponse> SourcesOfChanges(const State& state, std::string_view scope, uint64_t from);

// Adds what expanded events need. Errors as above.
absl::Status AddSchemaChanges(const State& state, std::string_view scope, uint64_t from,
                              v1::ChangeSourcesResponse* sources);
// Adds the changes of the catalog from `from` up to `until`. kOutOfRange: some are forgotten.
absl::Status AddCatalogChanges(const State& state, uint64_t from, uint64_t until, v1::ChangeSourcesResponse* sources);

}  // namespace terrane::metadata
