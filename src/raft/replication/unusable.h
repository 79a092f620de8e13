// Marks the data of a replica as unusable, so that the next start sets it aside and begins again from the peers.
#pragma once

#include <filesystem>

#include "absl/status/status.h"

namespace terrane::replication {

// Durable on return.
absl::Status MarkUnusable(const std::filesystem::path& directory);
// Whether the data was marked.
bool IsMarkedUnusable(const std::filesystem::path& directory);
// Call it when the data was set aside. Durable on return.
absl::Status RemoveMark(const std::filesystem::path& directory);

}  // namespace terrane::replication
