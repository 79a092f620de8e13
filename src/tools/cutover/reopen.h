// Gives up a way back without the source's help. The source opens only after the next phase is stored, so until then Terrane may
// open again.
#pragma once

#include <cstdint>

#include "client/client.h"
#include "tools/cutover/source_link.h"

namespace terrane::cutover {

// Whether a new session may get past this error.
bool MayPass(const absl::Status& status);

// Call it when a session has failed; `tool` is its number, or 0. If both sides are closed for the way back, opens Terrane:
// at once after a lasting error, otherwise after 20 s. Leaves another tool alone that is working. Returns whether it has.
absl::StatusOr<bool> ReopenTerrane(client::Client& terrane, Source& source, int64_t tool, const absl::Status& failure);

}  // namespace terrane::cutover
