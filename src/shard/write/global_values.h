// Finds the values of global indexes that a write gives to a document. Pure.
#pragma once

#include <vector>

#include "shard/state/indexes.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// `schema` may be null. Values that the document gives up need no work: their entries stay behind.
absl::StatusOr<std::vector<terrane::v1::GlobalValue>> TakenGlobalValues(const IndexesOfCopy* schema,
                                                                        const DocumentPlace& place,
                                                                        std::optional<std::string_view> old,
                                                                        std::string_view document);

}  // namespace terrane::shard
