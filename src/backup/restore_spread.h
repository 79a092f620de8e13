// What a restore does for a collection that is spread by a hash, or was about to be (docs/internals/spread-keys.md).
#pragma once

#include <vector>

#include "absl/status/status.h"
#include "client/client.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::tools {

// The saved indexes that have not failed, with the index `_id_` that the collection's key needs. Pure.
std::vector<v1::Index> IndexesToRestore(const v1::Collection& saved);

// Shards load documents without the checks of writes. So this allows arrays in the field of the spread, if there are some.
absl::Status AllowRestoredArrays(client::Client& client, const v1::Collection& saved, const client::CallOptions& call);

}  // namespace terrane::tools
