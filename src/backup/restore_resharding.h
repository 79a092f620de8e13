// Lets a restore repeat a resharding that lies between the base and the moment.
#pragma once

#include "backup/backup_folder.h"
#include "client/client.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::tools {

// Blocks until the resharding is done. It first waits for one of another collection.
absl::Status ReshardForRestore(client::Client& client, v1::ReshardRequest request, const client::CallOptions& call,
                               const Tell& tell);

}  // namespace terrane::tools
