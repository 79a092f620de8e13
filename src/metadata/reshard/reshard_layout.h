// The chunks and indexes that a resharding gives its new collection. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "document/shard_key.h"
#include "metadata/state/state.h"

namespace terrane::metadata {

// Checks that the shards and zones of the record can get chunks. The error names the field.
absl::Status CheckPlacesOfResharding(const State& state, const v1::Resharding& record);

// Sets the split points and the shard of each chunk. Chunks begin at `points` and at the borders of zones. They go to
// `shards` in turn, but in a zone only to those with its tag. kUnavailable: a zone has none of them.
absl::Status LayOutChunks(const State& state, const google::protobuf::RepeatedPtrField<v1::Zone>& zones,
                          const std::vector<std::string>& points, const std::vector<std::string>& shards,
                          v1::MetadataCommand::AdvanceResharding* target);

// Whether the new collection must refuse ids that the old one allows: those that are equal under its collation.
bool GainsCollatedIds(const v1::Collection& source);

// The index `_id_` that the new collection needs, unless it inherits one that suits.
std::optional<v1::Index> IdIndexOfTarget(const v1::Collection& source, const document::ShardKeyPattern& new_key);

}  // namespace terrane::metadata
