// Closes the mapped collections to the application and to earlier tools, or opens them (v1::WriteGate).
#pragma once

#include <cstdint>

#include "cutover/pairs.h"

namespace terrane::cutover {

// The greatest number that the gate of a mapped collection has. A new tool needs a greater one.
absl::StatusOr<int64_t> GreatestGateNumber(client::Client& terrane, const relational::Model& model);

// When it returns, no shard applies a write that the new gates refuse. May be repeated.
//   kAborted             a later tool has set a gate
//   kFailedPrecondition  a collection is being resharded
absl::Status SetTerraneGates(Sides sides, bool closed);

// The same for one collection.
absl::Status SetTerraneGate(client::Client& terrane, const std::string& collection, uint64_t writer, bool closed);

}  // namespace terrane::cutover
