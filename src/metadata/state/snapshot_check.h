// Reads the metadata snapshot now and then. Otherwise its damage would show only at the next start. The state in memory is
// still sound, so the repair is to write the file again.
#pragma once

#include <chrono>
#include <filesystem>
#include <functional>
#include <thread>

namespace terrane::metadata {

// Returns a thread that checks the snapshot in `directory` until it is stopped. A large file is read less often than
// `interval`. `rewrite` must not block.
std::jthread CheckSnapshotInBackground(const std::filesystem::path& directory, std::function<void()> rewrite,
                                       std::chrono::milliseconds interval = std::chrono::minutes(1));

}  // namespace terrane::metadata
