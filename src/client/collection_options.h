// Changes the options of collections and indexes. The functions block.
#pragma once

#include "client/client.h"

namespace terrane::client {

// kFailedPrecondition: the cluster is below feature level 20, so its servers might ignore a new option. OK if it does not tell.
absl::Status CheckKnowsNewOptions(Client& client, const CallOptions& call);

// Calls Collections.Configure. A search for duplicates may take longer than the deadline of `call`. With `dry_run`, the
// answer has the duplicates, and is never `searching`.
absl::StatusOr<v1::ConfigureCollectionResponse> ConfigureCollection(Client& client,
                                                                    v1::ConfigureCollectionRequest request,
                                                                    const CallOptions& call = {});

}  // namespace terrane::client
