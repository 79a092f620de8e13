// How fast Redis Cluster moves its keys to a second node, for comparison with a move of a chunk.
#pragma once

#include <cstdint>
#include <filesystem>

#include "absl/status/statusor.h"

namespace terrane::bench {

// Moves all `keys`, whose values have 512 bytes, with `redis-cli --cluster reshard` and default options. Returns MB/s.
// kNotFound: Debian's redis-server is not installed.
absl::StatusOr<double> RedisReshard(const std::filesystem::path& directory, int64_t keys);

}  // namespace terrane::bench
