// Checks and completes the options of time series and clustered collections. Pure.
#pragma once

#include <vector>

#include "absl/status/statusor.h"
#include "document/libraries.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

// `old` is empty for a new collection.
absl::Status CompleteKind(const v1::CollectionOptions& old, v1::CollectionOptions* changed);

// The indexes that come with these completed changes.
absl::StatusOr<std::vector<v1::Index>> TimeIndexesFor(const v1::CollectionOptions& old,
                                                      const v1::CollectionOptions& changed, bool with_meta_index,
                                                      document::Libraries libraries = document::UsualLibraries());

}  // namespace terrane::metadata
