// Closes collections to the application and to earlier tools, or opens them (v1::WriteGate).
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "client/client.h"

namespace terrane::cutover {

// The greatest number in the gate of a collection that is covered.
absl::StatusOr<int64_t> GreatestGateNumber(client::Client& terrane,
                                           const std::function<bool(const std::string&)>& covers);

// When it returns, no shard applies a write that the new gates refuse. May be repeated. After an error it still tries the
// other collections.
//   kAborted             a later tool has set a gate
//   kFailedPrecondition  a collection is being resharded
absl::Status SetTerraneGates(client::Client& terrane, const std::vector<std::string>& collections,
                             const v1::WriteGate& gate);

}  // namespace terrane::cutover
