// The systems that `./dev bench --peers` compares. Each function starts one, or the shared servers of two.
#pragma once

#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "sections.h"
#include "system.h"

namespace terrane::bench {

using Systems = std::vector<std::unique_ptr<System>>;

// A cluster with one shard of one replica, through its proxy, and a node of `terrane serve`. Each with the C++
// client and with the MongoDB protocol.
absl::StatusOr<Systems> StartTerrane(const BenchOptions& options);
// PostgreSQL directly with prepared statements, and through pgbouncer without.
absl::StatusOr<Systems> StartPostgres(const BenchOptions& options);
// Bare echoes over TCP, with one hop and with two.
absl::StatusOr<Systems> StartEchoes();

}  // namespace terrane::bench
