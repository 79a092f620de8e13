// Opens what `terrane cluster start` has made with one metadata node and one shard of one replica.
#pragma once

#include <filesystem>
#include <optional>

#include "absl/status/statusor.h"
#include "server/node/node_file.h"

namespace terrane::node {

// The node file for a local cluster in `directory`; nullopt: there is none. kFailedPrecondition: the cluster runs, or is
// larger; the message says what to do.
absl::StatusOr<std::optional<NodeFile>> AdoptLocalCluster(const std::filesystem::path& directory);

}  // namespace terrane::node
