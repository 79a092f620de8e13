// terrane import --from mongodb://...
#pragma once

#include <string>

#include "tools/cli_command.h"
#include "tools/importer/collection_copy.h"

namespace terrane::tools {

// Copies the collections of `selection` (MongoSource::Collections) and prints the results. Returns the exit code.
absl::StatusOr<int> ImportFromServer(Cli& cli, const std::string& uri, const std::string& selection,
                                     CopyOptions options);

}  // namespace terrane::tools
