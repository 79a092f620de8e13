// A file as the target of a stream: one line of JSON for each event.
#pragma once

#include <filesystem>
#include <memory>

#include "absl/status/statusor.h"
#include "tools/streams/stream_target.h"

namespace terrane::tools {

// Opens or creates the file, locks it, and cuts off an unfinished last line. Refuses a file that ends with something else
// than events, and leaves it as it is. If the file is renamed or removed later, the target begins a new one.
absl::StatusOr<std::unique_ptr<StreamTarget>> OpenStreamFile(const std::filesystem::path& path, bool canonical);

}  // namespace terrane::tools
