// Finds ports on 127.0.0.1 for processes that keep their port when they restart.
#pragma once

#include <cstdint>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/random.h"

namespace terrane::local_cluster {

// Returns `n` different ports that are not in use. They lie outside the range that the kernel uses for outgoing
// connections. Otherwise a client could take the port of a process that is restarting.
absl::StatusOr<std::vector<uint16_t>> ChooseFreePorts(size_t n, Random& random);

}  // namespace terrane::local_cluster
