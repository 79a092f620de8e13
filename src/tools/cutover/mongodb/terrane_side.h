// Terrane as a side of the cutover.
#pragma once

#include <cstdint>
#include <memory>

#include "client/client.h"
#include "tools/cutover/mongodb/side.h"

namespace terrane::cutover::mongodb {

// `client` and `plan` outlive it. `tool` is the number in the write gates; 0: it only reads.
std::unique_ptr<Side> MakeTerraneSide(client::Client& client, const Plan& plan, int64_t tool);

// The gate of all collections while this tool runs.
v1::WriteGate GateOf(int64_t tool, bool closed);

}  // namespace terrane::cutover::mongodb
